# Makes .ci/nightly resumable. steps.sh calls these functions, and has versions of them that do nothing.
#
# A result holds for one state of the product: every file but tests and documents. Each state has a folder with a file for
# each step, with one line for each attempt, and a file with the cases of that step that have passed. While the product has
# uncommitted changes, nothing is recorded or skipped.
PRODUCT=(. ':!test' ':!.ci' ':!docs' ':!*.md')
# They only prepare the machine, which may have changed since.
ALWAYS=" install tools "

# The folder for the product as it is now. Empty if it has uncommitted changes, or if Git fails.
current_record() {
  local changes trees
  changes=$(git status --porcelain -- "${PRODUCT[@]}") && trees=$(git ls-files --stage -- "${PRODUCT[@]}") || return 0
  [ -n "$changes" ] || echo ".cache/ci/passed-$(sha256sum <<<"$trees" | cut -c 1-12)"
}

# A step runs in a process of its own, possibly after a later commit.
export CI_RECORD=${CI_RECORD-$(current_record)} CI_COMMIT=${CI_COMMIT-$(git rev-parse --short HEAD)}

has_passed() { [[ -n $CI_RECORD && $(tail -n 1 "$CI_RECORD/$1" 2>/dev/null) == passed* ]]; }

# note_start NAME. A step that has passed and is named again starts from its first case, and is outstanding until it ends.
note_start() {
  export CI_PASSED_CASES=
  [[ -n $CI_RECORD && $ALWAYS != *" $1 "* ]] || return 0
  mkdir -p "$CI_RECORD"
  CI_PASSED_CASES=$CI_RECORD/$1.cases
  if has_passed "$1"; then rm -f "$CI_PASSED_CASES"; fi
  echo "unfinished at $CI_COMMIT with seed $CI_SEED" >>"$CI_RECORD/$1"
}

# note_result NAME passed|failed. If the product has changed meanwhile, neither this step nor a later one counts.
note_result() {
  if [[ -n $CI_RECORD && $(current_record) != "$CI_RECORD" ]]; then
    rm -f "$CI_RECORD/$1.cases"
    CI_RECORD=
  fi
  [[ -z $CI_RECORD || $ALWAYS == *" $1 "* ]] || sed -i "\$s/^unfinished/$2/" "$CI_RECORD/$1"
}

# print_record NAME... A failure stays listed after a later attempt has passed. Fails if a step is outstanding.
print_record() {
  local name attempts outstanding=()
  [ -n "$CI_RECORD" ] || echo "nothing is recorded, because the product has uncommitted or new changes"
  for name in "$@"; do
    [[ $ALWAYS != *" $name "* ]] || continue
    has_passed "$name" || outstanding+=("$name")
    [[ -n $CI_RECORD && -f $CI_RECORD/$name ]] || continue
    attempts=$(paste -s -d ';' "$CI_RECORD/$name")
    echo "$name: ${attempts//;/; then }"
  done
  echo "outstanding: ${outstanding[*]:-none}"
  [ ${#outstanding[@]} -eq 0 ]
}
