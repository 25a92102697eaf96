// The certificates and the token of a client in Node, which follow their files.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";

import { invalid, messageOf } from "./errors.js";
import { checkToken } from "./transport.js";
import type { Bytes } from "./values.js";

/** Give each part either as PEM contents, or as the path of a file, which is read again when it changes. */
export interface TlsOptions {
  /** The default is Node's root certificates. */
  ca?: Bytes;
  cert?: Bytes;
  key?: Bytes;
  caFile?: string;
  certFile?: string;
  keyFile?: string;
  /** The name to expect in the nodes' certificates, instead of the endpoint's host. */
  serverName?: string;
}

export interface CredentialOptions {
  tls?: TlsOptions;
  /** A bearer token, from `troupe auth token create`. It implies TLS, so that it is never sent in the clear. */
  token?: string;
  /** A file with the token, which is read again when it changes. */
  tokenFile?: string;
}

const MAX_FILE_BYTES = 4 << 20;
const PEM_CERTIFICATE = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^-]*(?:-----END [^-]*-----)?/g;

const variable = (name: string) => process.env[`TROUPE_${name}`] || undefined;

/** Takes only the CA from the CLI's variables, whose certificate and token may be for another cluster. */
export function withCaVariable({ tls, token, tokenFile }: CredentialOptions): CredentialOptions {
  const caFile = (tls?.ca ?? tls?.caFile) === undefined ? variable("TLS_CA") : undefined;
  return { tls: caFile === undefined ? tls : { ...tls, caFile }, token, tokenFile };
}

/** Fills in what the options leave out from the CLI's variables. */
export function withEnvironment({ tls, token, tokenFile }: CredentialOptions): CredentialOptions {
  const files = {
    ...((tls?.ca ?? tls?.caFile) === undefined && { caFile: variable("TLS_CA") }),
    ...((tls?.cert ?? tls?.certFile) === undefined && { certFile: variable("TLS_CERT") }),
    ...((tls?.key ?? tls?.keyFile) === undefined && { keyFile: variable("TLS_KEY") }),
  };
  // A token would replace the identity of the caller's certificate.
  if ((token ?? tokenFile ?? tls?.cert ?? tls?.certFile) === undefined) {
    tokenFile = variable("TOKEN_FILE");
    if (tokenFile === undefined) token = variable("TOKEN")?.trim();
  }
  return { tls: Object.values(files).some(Boolean) ? { ...tls, ...files } : tls, token, tokenFile };
}

interface Source {
  /** The option that names the file. */
  name: string;
  path?: string;
  content?: Bytes;
}

type Contents = (Buffer | undefined)[];

function read({ name, path, content }: Source, previous?: Buffer): Buffer | undefined {
  if (path === undefined) return content === undefined ? undefined : Buffer.from(content);
  if (content !== undefined) invalid(`give either ${name} or the contents, not both`);
  try {
    const stat = statSync(path);
    // A pipe can be read only once.
    if (previous && !stat.isFile()) return previous;
    if (stat.size <= MAX_FILE_BYTES && !stat.isCharacterDevice()) return readFileSync(path);
  } catch (error) {
    // The path may be a secret that was given by mistake.
    invalid(`cannot read ${name}: ${(error as NodeJS.ErrnoException).code ?? "error"}; it must be the path of a file`);
  }
  invalid(`${name} must be a file of at most ${MAX_FILE_BYTES} bytes`);
}

/** Files that are valid only together. Invalid contents never replace valid ones. */
class Group {
  contents: Contents;
  private problem = "";

  constructor(
    private readonly sources: Source[],
    private readonly check: (contents: Contents, replacing: boolean) => void,
  ) {
    this.contents = sources.map((source) => read(source));
    if (this.hasFiles) this.validate(this.contents, false);
  }

  private get hasFiles(): boolean {
    return this.sources.some(({ path }) => path !== undefined);
  }

  /** Returns whether the contents have changed. */
  reload(log: (message: string) => void): boolean {
    if (!this.hasFiles) return false;
    try {
      const contents = this.sources.map((source, i) => read(source, this.contents[i]));
      const changed = contents.some((content, i) => content && !this.contents[i]?.equals(content));
      if (changed) this.validate(contents, true);
      [this.contents, this.problem] = [contents, ""];
      return changed;
    } catch (error) {
      if (this.problem !== messageOf(error)) log(`keeping the previous credentials: ${messageOf(error)}`);
      this.problem = messageOf(error);
      return false;
    }
  }

  private validate(contents: Contents, replacing: boolean): void {
    try {
      this.check(contents, replacing);
    } catch (error) {
      invalid(`cannot use ${this.sources.map(({ name }) => name).join(" with ")}: ${messageOf(error)}`);
    }
  }
}

/** Node skips whatever it cannot parse in a list of certificates. */
function certificatesIn(pem: Buffer | undefined): [X509Certificate, ...X509Certificate[]] {
  const [first, ...rest] = (pem?.toString().match(PEM_CERTIFICATE) ?? []).map((each) => new X509Certificate(each));
  return first ? [first, ...rest] : invalid("there is no PEM certificate");
}

function checkPair([cert, key]: Contents, replacing: boolean): void {
  if (!cert || !key) invalid("a certificate and its key go together; give both or neither");
  const [leaf] = certificatesIn(cert);
  if (!leaf.checkPrivateKey(createPrivateKey(key))) invalid("the key does not belong to the certificate");
  createSecureContext({ cert, key });
  if (replacing && (Date.now() < Date.parse(leaf.validFrom) || Date.now() > Date.parse(leaf.validTo))) {
    invalid(`the certificate is valid only from ${leaf.validFrom} to ${leaf.validTo}`);
  }
}

// This also removes a byte order mark.
const tokenIn = ([content]: Contents) => content?.toString().trim();

export interface Certificates {
  ca?: Buffer;
  cert?: Buffer;
  key?: Buffer;
}

/** The current credentials. A field is replaced only when its contents change, so it can be compared by identity. */
export class Credentials {
  /** Undefined without TLS. */
  certificates?: Certificates;
  token?: string;
  private readonly ca: Group;
  private readonly pair: Group;
  private readonly tokenFile: Group;
  private readAt = performance.now();

  constructor(
    { tls, token, tokenFile }: CredentialOptions,
    private readonly log: (message: string) => void,
  ) {
    // gRPC's own check would put the token into its error message.
    if (token !== undefined) checkToken(token);
    this.ca = new Group([{ name: "caFile (TROUPE_TLS_CA)", path: tls?.caFile, content: tls?.ca }], ([pem]) =>
      certificatesIn(pem),
    );
    const cert = { name: "certFile (TROUPE_TLS_CERT)", path: tls?.certFile, content: tls?.cert };
    const key = { name: "keyFile (TROUPE_TLS_KEY)", path: tls?.keyFile, content: tls?.key };
    this.pair = new Group([cert, key], checkPair);
    this.tokenFile = new Group(
      [{ name: "tokenFile (TROUPE_TOKEN_FILE)", path: tokenFile, content: token }],
      (contents) => checkToken(tokenIn(contents) ?? ""),
    );
    this.token = tokenIn(this.tokenFile.contents);
    if (tls !== undefined || this.token !== undefined) this.takeCertificates();
  }

  /** Ends the error of a failed connection, since the program's code may not show why it uses TLS. */
  get hint(): string {
    return this.certificates && variable("TLS_CA") ? "; if the node has no TLS, unset TROUPE_TLS_CA" : "";
  }

  /** Reads the files again, unless that has happened within `maxAgeMs`. */
  refresh(maxAgeMs: number): void {
    if (performance.now() - this.readAt < maxAgeMs) return;
    this.readAt = performance.now();
    if ([this.ca.reload(this.log), this.pair.reload(this.log)].includes(true)) this.takeCertificates();
    if (this.tokenFile.reload(this.log)) this.token = tokenIn(this.tokenFile.contents);
  }

  private takeCertificates(): void {
    const [cert, key] = this.pair.contents;
    this.certificates = { ca: this.ca.contents[0], cert, key };
  }
}
