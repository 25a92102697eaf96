export * from "./api.js";
export { connect, type ConnectOptions } from "./websocket.js";
