/**
 * The parts of `@peculiar/x509` that we use. Its own types import every format that it supports.
 */
declare module '@peculiar/x509' {
  import type { webcrypto } from 'node:crypto';

  type Algorithm = { readonly name: string; readonly namedCurve: string; readonly hash: string };
  export type Extension = { readonly type: string };
  /** A distinguished name. */
  export type Name = { toString(): string };

  export class X509Certificate {
    constructor(pem: string);
    readonly subjectName: Name;
    /** Only the key identifiers have a `keyId`, in hexadecimal. */
    readonly extensions: readonly (Extension & { readonly keyId?: string })[];
    toString(format: 'pem'): string;
  }

  export const X509CertificateGenerator: {
    create(options: {
      /** Hexadecimal. */
      readonly serialNumber: string;
      readonly signingAlgorithm: Algorithm;
      readonly notBefore: Date;
      readonly notAfter: Date;
      readonly subject: string | Name;
      readonly issuer: string | Name;
      /** In SPKI format. */
      readonly publicKey: Uint8Array;
      readonly signingKey: webcrypto.CryptoKey;
      readonly extensions: readonly Extension[];
    }): Promise<X509Certificate>;
  };

  export const cryptoProvider: { set(crypto: typeof webcrypto): void };

  export const BasicConstraintsExtension: new (
    isAuthority: boolean,
    pathLength: number | undefined,
    isCritical: boolean,
  ) => Extension;
  export const KeyUsagesExtension: new (usages: number, isCritical: boolean) => Extension;
  export const ExtendedKeyUsageExtension: new (usages: readonly string[]) => Extension;
  export const SubjectAlternativeNameExtension: new (
    names: readonly { readonly type: 'dns' | 'ip'; readonly value: string }[],
  ) => Extension;
  export const AuthorityKeyIdentifierExtension: new (keyId: string) => Extension;
  export const SubjectKeyIdentifierExtension: {
    create(spki: Uint8Array): Promise<Extension>;
  };

  export const KeyUsageFlags: {
    readonly digitalSignature: number;
    readonly keyCertSign: number;
    readonly cRLSign: number;
  };
  export const ExtendedKeyUsage: { readonly serverAuth: string; readonly clientAuth: string };
}

declare module 'reflect-metadata' {}
