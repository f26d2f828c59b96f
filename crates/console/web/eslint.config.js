// The lint rules. They also forbid every way to turn text into markup.
import js from "@eslint/js";
import hooks from "eslint-plugin-react-hooks";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";

const MARKUP = "/^(dangerouslySetInnerHTML|innerHTML|outerHTML|insertAdjacentHTML)$/";

export default defineConfig({ ignores: ["dist", "src/api/schema.d.ts"] }, js.configs.recommended, {
  files: ["src/**/*.{ts,tsx}"],
  extends: [typescript.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true } },
  plugins: { hooks },
  rules: {
    "hooks/rules-of-hooks": "error",
    "hooks/exhaustive-deps": "error",
    "@typescript-eslint/no-non-null-assertion": "error",
    eqeqeq: ["error", "always", { null: "ignore" }],
    "max-lines": ["error", 300],
    "no-restricted-syntax": ["error", { selector: `[name=${MARKUP}]`, message: "Names and records must stay text." }],
  },
});
