//  What eslint looks for: mistakes, not layout. SPDX-License-Identifier: MPL-2.0
const known = ['AbortController', 'AbortSignal', 'Buffer', 'URL', 'URLSearchParams', 'clearInterval', 'clearTimeout', 'console',
  'performance', 'process', 'setImmediate', 'setInterval', 'setTimeout'];
const rules = ['array-callback-return', 'constructor-super', 'default-case-last', 'eqeqeq', 'for-direction', 'getter-return',
  'no-async-promise-executor', 'no-class-assign', 'no-compare-neg-zero', 'no-cond-assign', 'no-const-assign',
  'no-constant-binary-expression', 'no-dupe-args', 'no-dupe-class-members', 'no-dupe-else-if', 'no-dupe-keys',
  'no-duplicate-case', 'no-duplicate-imports', 'no-empty', 'no-fallthrough', 'no-func-assign', 'no-import-assign',
  'no-invalid-regexp', 'no-loss-of-precision', 'no-prototype-builtins', 'no-redeclare', 'no-self-assign',
  'no-self-compare', 'no-shadow', 'no-sparse-arrays', 'no-this-before-super', 'no-undef', 'no-unreachable',
  'no-unreachable-loop', 'no-unsafe-finally', 'no-unsafe-negation', 'no-unsafe-optional-chaining',
  'no-unused-private-class-members', 'no-unused-vars', 'no-useless-catch', 'no-useless-escape', 'no-useless-rename',
  'no-var', 'object-shorthand', 'prefer-const', 'use-isnan', 'valid-typeof'];

export default [{
  languageOptions: { globals: Object.fromEntries(known.map((name) => [name, 'readonly'])) },
  rules: Object.fromEntries(rules.map((name) => [name, 'error'])),
}, {
  files: ['lib/*.js'],
  languageOptions: { sourceType: 'commonjs' },
}];
