import { defineConfig } from "eslint/config";
import tseslint from "typescript-eslint";

export default defineConfig(
  { ignores: ["dist", "src/gen", "eslint.config.js"] },
  tseslint.configs.strictTypeChecked,
  {
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      "@typescript-eslint/no-floating-promises": [
        "error",
        { allowForKnownSafeCalls: [{ from: "package", package: "node:test", name: "test" }] },
      ],
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
    },
  },
  {
    // Only the gRPC transport, its routing, the event loop of Node and the test kit may depend on Node.
    files: ["src/**"],
    ignores: [
      "src/grpc.ts",
      "src/grpc-*.ts",
      "src/node-*.ts",
      "src/credentials.ts",
      "src/routing/**",
      "src/testing/**",
    ],
    rules: {
      "no-restricted-globals": ["error", "Buffer", "process", "global", "require", "setImmediate"],
      "no-restricted-imports": ["error", { patterns: [{ regex: "^(?!\\./|@bufbuild/protobuf)" }] }],
    },
  },
);
