export * from "./api.js";
export { connect, type ConnectOptions, type TlsOptions } from "./grpc.js";
