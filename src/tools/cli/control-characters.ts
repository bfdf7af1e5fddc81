/** File names, ids, input and error messages come from users, and must not control the terminal. */
import { visibleText } from '../checker/visible-text.js';

/** Escapes all control characters, including line breaks and those that reorder text. */
export function escapeControls(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, visibleText);
}

/** Like `escapeControls`, but keeps the line breaks and tabs that lay out a message. */
export function escapeMessage(text: string): string {
  return text.replaceAll('\r\n', '\n').replace(/[^\n\t]+/g, escapeControls);
}
