// Formats Lua files with StyLua, whose npm package is a library without a command.
//   node tools/format_lua.mjs DIRECTORY --write|--check FILE...     DIRECTORY holds node_modules
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';

const [directory, mode, ...files] = process.argv.slice(2);
const stylua = createRequire(resolve(directory, 'package.json'))('@johnnymorganz/stylua');

for (const file of files) {
  const config = stylua.Config.new();
  config.indent_type = stylua.IndentType.Spaces;
  config.syntax = stylua.LuaVersion.Lua53;
  const text = readFileSync(file, 'utf8');
  const formatted = stylua.formatCode(text, config, null, stylua.OutputVerification.Full);
  if (formatted !== text && mode === '--write') {
    writeFileSync(file, formatted);
  } else if (formatted !== text) {
    console.log(file);
    process.exitCode = 1;
  }
}
