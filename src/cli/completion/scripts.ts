/**
 * The completion script of each shell, which passes the typed words to `__complete` and shows its output. Each line of
 * output is a candidate, optionally followed by a tab and a description. The line ":files" requests file completion. No
 * space is appended to a candidate that ends with a slash.
 */

/** The scripts prefix the word to complete with a dot, because PowerShell drops empty arguments. */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `# bash completion for PROGRAM
_PROGRAM() {
  local candidate
  COMPREPLY=()
  while IFS= read -r candidate; do
    if [[ $candidate == :files ]]; then
      type compopt &>/dev/null && compopt -o default
      return
    fi
    COMPREPLY+=("$candidate")
  done < <("$1" __complete -- bash ".\${COMP_LINE:0:COMP_POINT}" "$COMP_WORDBREAKS" 2>/dev/null)
  if [[ \${#COMPREPLY[@]} -eq 1 && \${COMPREPLY[0]} == */ ]]; then
    type compopt &>/dev/null && compopt -o nospace
  fi
}
complete -F _PROGRAM PROGRAM
`,
  zsh: `#compdef PROGRAM
_PROGRAM() {
  local line
  local -a names open texts opentexts
  for line in "\${(@f)$("\${words[1]}" __complete -- zsh ".\${(Q)words[CURRENT]}" "\${(@Q)words[2,CURRENT-1]}" 2>/dev/null)}"; do
    if [[ $line == :files ]]; then
      _files
      return
    elif [[ \${line%%$'\\t'*} == */ ]]; then
      open+=("\${line%%$'\\t'*}") opentexts+=("\${line/$'\\t'/  -- }")
    elif [[ -n $line ]]; then
      names+=("\${line%%$'\\t'*}") texts+=("\${line/$'\\t'/  -- }")
    fi
  done
  compadd -l -d texts -a -- names
  compadd -S '' -l -d opentexts -a -- open
}
if [[ \${funcstack[1]} == _PROGRAM ]]; then
  _PROGRAM "$@"
else
  compdef _PROGRAM PROGRAM
fi
`,
  fish: `# fish completion for PROGRAM
function __PROGRAM_complete
  set -l before (commandline -opc)
  set -l current (commandline -ct)
  set -l candidates ($before[1] __complete -- fish ".$current" $before[2..-1] 2>/dev/null)
  if test "$candidates[1]" = ":files"
    __fish_complete_path "$current"
  else
    printf '%s\\n' $candidates
  end
end
complete -c PROGRAM -f -a '(__PROGRAM_complete)'
`,
  powershell: `# PowerShell completion for PROGRAM
Register-ArgumentCompleter -Native -CommandName PROGRAM -ScriptBlock {
  param($current, $line, $position)
  $before = @($line.CommandElements | Where-Object { $_.Extent.EndOffset -lt $position } | ForEach-Object {
    if ($_ -is [System.Management.Automation.Language.StringConstantExpressionAst]) { $_.Value } else { "$_" }
  })
  $program = $before[0]
  $words = @($before | Select-Object -Skip 1)
  # A word in quotes comes with both of them, also while the second is not typed yet.
  if ($current -match "^'(.*)'$") { $current = $Matches[1].Replace("''", "'") }
  elseif ($current -match '^"(.*)"$') { $current = $Matches[1] }
  $candidates = @(& $program __complete "--" powershell ".$current" @words 2>$null)
  # Without a candidate PowerShell would offer files.
  if ($candidates.Count -eq 0 -and $current) { $candidates = @($current) }
  $candidates | ForEach-Object {
    if ($_ -eq ":files") { return }
    $name, $text = $_ -split "\`t", 2
    if (-not $text) { $text = $name }
    $typed = if ($name -match "[\\s'\`"\`$;,(){}@&|<>#]") { "'" + $name.Replace("'", "''") + "'" } else { $name }
    [System.Management.Automation.CompletionResult]::new($typed, $name, "ParameterValue", $text)
  }
}
`,
};

/** `program` must consist of letters only, because it is inserted into the script without quoting. */
export function scriptFor(shell: string, program: string): string {
  return SCRIPTS[shell].replaceAll("PROGRAM", program);
}
