/**
 * The parts of `@peculiar/x509` that we use. Its own types import every format that it supports.
 */
declare module '@peculiar/x509' {
  import type { webcrypto } from 'node:crypto';

  type Algorithm = { readonly name: string; readonly namedCurve: string; readonly hash: string };
  type Extension = { readonly type: string };

  export interface Lifetime {
    readonly notBefore: Date;
    readonly notAfter: Date;
  }

  export class X509Certificate {
    constructor(pem: string);
    readonly subject: string;
    toString(format: 'pem'): string;
  }

  interface Common extends Lifetime {
    /** Hexadecimal. */
    readonly serialNumber: string;
    readonly signingAlgorithm: Algorithm;
    readonly extensions: readonly Extension[];
  }

  export const X509CertificateGenerator: {
    createSelfSigned(
      options: Common & { readonly name: string; readonly keys: webcrypto.CryptoKeyPair },
    ): Promise<X509Certificate>;
    create(
      options: Common & {
        readonly subject: string;
        readonly issuer: string;
        readonly publicKey: webcrypto.CryptoKey;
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
  export const SubjectKeyIdentifierExtension: {
    create(key: webcrypto.CryptoKey): Promise<Extension>;
  };

  export const KeyUsageFlags: {
    readonly digitalSignature: number;
    readonly keyCertSign: number;
    readonly cRLSign: number;
  };
  export const ExtendedKeyUsage: { readonly serverAuth: string; readonly clientAuth: string };
}

declare module 'reflect-metadata' {}
