const js = require('@eslint/js')
const globals = require('globals')

module.exports = [
  js.configs.recommended,
  { files: ['test/**/*.js', 'tools/**/*.js'], languageOptions: { sourceType: 'commonjs', globals: globals.node } },
  { files: ['internal/web/**/*.js'], languageOptions: { sourceType: 'script', globals: globals.browser } },
]
