/**
 * The parts of `@peculiar/x509` that we use. Its own types import every format that it supports.
 */
declare module '@peculiar/x509' {
  import type { webcrypto } from 'node:crypto';

  type Algorithm = { readonly name: string; readonly namedCurve: string; readonly hash: string };
  export type Extension = { readonly type: string };
  /** A distinguished name. */
  export type Name = { toString(): string };

  export interface Lifetime {
    readonly notBefore: Date;
    readonly notAfter: Date;
  }

  export class X509Certificate {
    constructor(pem: string);
    readonly subjectName: Name;
    /** Only the key identifiers have a `keyId`, in hexadecimal. */
    readonly extensions: readonly (Extension & { readonly keyId?: string })[];
    toString(format: 'pem'): string;
  }

  interface Common extends Lifetime {
    /** Hexadecimal. */
    readonly serialNumber: string;
    readonly signingAlgorithm: Algorithm;
    readonly extensions: readonly Extension[];
  }

  export const X509CertificateGenerator: {
    create(
      options: Common & {
        readonly subject: string | Name;
        readonly issuer: string | Name;
        /** In SPKI format. */
        readonly publicKey: Uint8Array;
        readonly signingKey: webcrypto.CryptoKey;
      },
    ): Promise<X509Certificate>;
  };

  export const cryptoProvider: { set(crypto: typeof webcrypto): void };

  export class BasicConstraintsExtension implements Extension {
    constructor(isAuthority: boolean, pathLength: number | undefined, isCritical: boolean);
    readonly type: string;
  }
  export class KeyUsagesExtension implements Extension {
    constructor(usages: number, isCritical: boolean);
    readonly type: string;
  }
  export class ExtendedKeyUsageExtension implements Extension {
    constructor(usages: readonly string[]);
    readonly type: string;
  }
  export class SubjectAlternativeNameExtension implements Extension {
    constructor(names: readonly { readonly type: 'dns' | 'ip'; readonly value: string }[]);
    readonly type: string;
  }
  export class AuthorityKeyIdentifierExtension implements Extension {
    constructor(keyId: string);
    readonly type: string;
  }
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
