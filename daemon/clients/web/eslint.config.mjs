import js from "@eslint/js";

export default [
  js.configs.recommended,
  {
    rules: {
      eqeqeq: "error",
      "no-eval": "error",
      "no-var": "error",
      "prefer-const": "error",
      // The terminal and the log parse escape sequences.
      "no-control-regex": "off",
      // TypeScript knows the browser's globals.
      "no-undef": "off",
    },
  },
];
