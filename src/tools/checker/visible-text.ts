/**
 * Escapes the characters that a reader cannot see, or would mistake for others. Without this, two
 * different values can look equal in a report, and a correct verdict looks wrong. A character is
 * escaped unless a rule here keeps it. The escapes are JSON's, so a quoted value stays valid JSON.
 */

/** An existing escape, a word, a space that is easy to miss, or another non-ASCII character. */
const TOKEN = /\\(?:u[0-9a-f]{4}|[ -~])|\p{L}[\p{L}\p{M}]*|^ | $|(?<= ) |[^ -~]/gu;
const NEEDS_REVIEW = /[^ -~]|^ | $| {2}/;
const INVISIBLE = /\p{Default_Ignorable_Code_Point}/u;
const SCRIPTS = 'Han Hiragana Katakana Hangul Arabic Hebrew Devanagari Bengali Tamil Thai';
const OF_SCRIPTS = SCRIPTS.replace(/(\w+) ?/g, '\\p{Script=$1}');
/** The letters in everyday use. Rare alphabets and phonetic letters have many lookalikes. */
const KEPT_LETTER = new RegExp(`[A-Za-zÀ-ďđ-ķĹ-žȘ-țƠơƯưẠ-ỹΆ-ώЀ-џҐґー${OF_SCRIPTS}]`, 'u');
const KEPT_SYMBOL = /[\p{Emoji_Presentation}€£¥§©®°±«»¿、。]/u;
/** Letters that look like Latin letters or like each other. */
const GREEK_AND_CYRILLIC = 'ΑΒΓΕΖΗΙΚΜΝΟΠΡΤΥΦΧαγικνορυχόЀЁЅІЇЈАВЕЗКМНОРСТУХЬабгеорсухьѐёѕіїј';
const HEBREW_AND_ARABIC = '\u05d5\u05df\u05e1\u0627\u0647';
const LOOKALIKE = new RegExp(`[${GREEK_AND_CYRILLIC}${HEBREW_AND_ARABIC}]`, 'u');

export function visibleText(text: string): string {
  if (!NEEDS_REVIEW.test(text)) return text;
  // In a Russian sentence, for example, a word of lookalikes is not mistaken for a Latin word.
  const letters = text.match(/(?!\p{Script=Latin})\p{L}/gu) ?? [];
  const looksLatin = letters.every((it) => LOOKALIKE.test(it));
  return text.replace(TOKEN, (token) => {
    if (/^\p{L}/u.test(token)) return visibleWord(token, looksLatin);
    const isKept = KEPT_SYMBOL.test(token) && token === token.normalize('NFKC');
    return token.startsWith('\\') || isKept ? token : escaped(token);
  });
}

/** Formats a value as JSON with `visibleText`. */
export function visibleJson(value: unknown): string {
  return visibleText(JSON.stringify(value));
}

function visibleWord(word: string, looksLatin: boolean): string {
  // A ligature, or a letter with a separate accent, looks the same as its normalized form.
  const isNormalized = word === word.normalize('NFKC');
  const isMixed =
    /\p{Script=Latin}/u.test(word) ||
    (/\p{Script=Greek}/u.test(word) && /\p{Script=Cyrillic}/u.test(word));
  return word.replace(/[^ -~]/gu, (letter) => {
    const isConfusable = !isNormalized || ((isMixed || looksLatin) && LOOKALIKE.test(letter));
    const isKept = KEPT_LETTER.test(letter) && !isConfusable && !INVISIBLE.test(letter);
    return isKept ? letter : escaped(letter);
  });
}

function escaped(character: string): string {
  return character.replace(
    /./gs,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
