# Makes .ci/nightly resumable. steps.sh calls these functions, and has versions of them that do nothing.
#
# A step is outstanding until it has passed at the current commit. Results are kept for each state of the product, in a
# folder with a file for each step that has a line for each attempt. While any file has uncommitted changes, nothing is
# recorded or skipped.
PRODUCT=(. ':!test' ':!.ci' ':!docs' ':!*.md')
# For each step, the seeds with which it has begun and not passed. They outlast any commit, so they test a fix.
OPEN_SEEDS=.cache/ci/open-seeds
GIVEN_SEED=${CI_SEED:-}
# They only prepare the machine, which may have changed since.
ALWAYS=" install tools "

# The folder for the product as it is now. Empty if there are uncommitted changes, or if Git fails.
current_record() {
  local changes files
  changes=$(git status --porcelain) && files=$(git ls-files --stage -- "${PRODUCT[@]}") || return 0
  [ -n "$changes" ] || echo ".cache/ci/passed-$(sha256sum <<<"$files" | cut -c 1-12)"
}
current_commit() { git rev-parse --short=8 HEAD; }

# A step runs in a process of its own, possibly after a later commit.
export CI_RECORD=${CI_RECORD-$(current_record)} CI_COMMIT=${CI_COMMIT-$(current_commit)}

last_attempt() { [ -z "$CI_RECORD" ] || tail -n 1 "$CI_RECORD/$1" 2>/dev/null; }
has_passed() { [[ $(last_attempt "$1") == "passed at $CI_COMMIT "* && ! -s $OPEN_SEEDS/$1 ]]; }
seed_of() { if [[ -z $GIVEN_SEED && -s $OPEN_SEEDS/$1 ]]; then head -n 1 "$OPEN_SEEDS/$1"; else echo "$CI_SEED"; fi; }

# plan_run NAME...: for a run of all steps. Sets `skipped`.
#
# Steps that have passed before a change of tests or documents wait until all others have passed. So the repair of one
# test does not start the tier again from its first step.
plan_run() {
  if [ -z "$CI_RECORD" ]; then
    echo "a run of all steps is recorded, so commit or remove these files first:" >&2
    git status --short >&2
    exit 2
  fi
  local name passed_now=() passed_ever=() is_complete=true
  for name in "$@"; do
    [[ $ALWAYS != *" $name "* ]] || continue
    if has_passed "$name"; then passed_now+=("$name"); fi
    if [[ $(last_attempt "$name") == passed* && ! -s $OPEN_SEEDS/$name ]]; then
      passed_ever+=("$name")
    else
      is_complete=false
    fi
  done
  if $is_complete; then skipped=("${passed_now[@]}"); else skipped=("${passed_ever[@]}"); fi
}

# note_start NAME. The cases that have passed in an earlier attempt with this commit and seed are skipped.
note_start() {
  export CI_PASSED_CASES=
  [[ -n $CI_RECORD && $ALWAYS != *" $1 "* ]] || return 0
  mkdir -p "$CI_RECORD" "$OPEN_SEEDS"
  CI_PASSED_CASES=$CI_RECORD/$1.$CI_COMMIT.${seeds[$1]}.cases
  grep -qsxF "${seeds[$1]}" "$OPEN_SEEDS/$1" || echo "${seeds[$1]}" >>"$OPEN_SEEDS/$1"
  echo "unfinished at $CI_COMMIT with seed ${seeds[$1]}" >>"$CI_RECORD/$1"
}

# note_result NAME passed|failed. If a file has changed meanwhile, the step does not count, and no further one starts.
note_result() {
  [[ -n $CI_RECORD && $ALWAYS != *" $1 "* ]] || return 0
  local cases=$CI_RECORD/$1.$CI_COMMIT.${seeds[$1]}.cases
  if [[ $(current_record) != "$CI_RECORD" || $(current_commit) != "$CI_COMMIT" ]]; then
    echo "the run ends, and $1 is not recorded, because the checkout has changed:"
    git status --short
    rm -f "$cases"
    mode=stopped
    return
  fi
  sed -i "\$s/^unfinished/$2/" "$CI_RECORD/$1"
  [ "$2" = passed ] || return 0
  rm -f "$cases"
  sed -i "/^${seeds[$1]}\$/d" "$OPEN_SEEDS/$1"
}

# print_record NAME... A failure stays listed after a later attempt has passed. Fails if a step is outstanding.
print_record() {
  local name attempts outstanding=()
  [ -n "$CI_RECORD" ] || echo "nothing is recorded, because files have uncommitted changes"
  for name in "$@"; do
    [[ $ALWAYS != *" $name "* ]] || continue
    has_passed "$name" || outstanding+=("$name")
    [ ! -s "$OPEN_SEEDS/$name" ] || echo "$name: must still pass with the seeds in $OPEN_SEEDS/$name:" $(<"$OPEN_SEEDS/$name")
    [[ -n $CI_RECORD && -f $CI_RECORD/$name ]] || continue
    attempts=$(paste -s -d ';' "$CI_RECORD/$name")
    echo "$name: ${attempts//;/; then }"
  done
  echo "outstanding at $CI_COMMIT: ${outstanding[*]:-none}"
  [ ${#outstanding[@]} -eq 0 ]
}
