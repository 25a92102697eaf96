export * from "./api.js";
export type { TlsOptions } from "./credentials.js";
export { connect, type ConnectOptions } from "./grpc.js";
