# Runs the steps of the scripts in this folder, which source this file.
#
#   .ci/run                 all steps
#   .ci/run lint interop    only these
#   .ci/run --list          the names of the steps
#
# A step is a function step_NAME, and passes if it exits with 0. No step runs twice. The log of every step is kept in
# .cache/ci. A job is a step that needs no other, and whose result is recorded for .ci/status.
set -uo pipefail
# With job control, setsid would fork and report success at once.
set +m
script=$(realpath "$0")
cd "$(dirname "$script")/.."

export PATH="$PWD/node_modules/.bin:$PATH"
# A test whose requirement is missing fails instead of being skipped.
export KEELSON_NO_SKIP=1
# No test may ask the instance metadata service of this machine for credentials.
export AWS_EC2_METADATA_DISABLED=true

FAILURE_LINES=200
# The result lines of test/runner and of test:release, without the details below them.
CASE_LINES='^(ok|FAIL|skip|inconclusive):? '

passed=0
failed=()
declare -A process_ids=() start_times=()

# For a download or an installation, never for a test: runs it once more if it fails.
set_up() {
  "$@" && return
  echo "retried set-up: $*"
  "$@"
}

# Two runs would replace each other's files and results. The steps inherit the lock, since they outlive a killed runner.
lock_checkout() {
  mkdir -p .cache/ci && exec 9>.cache/ci/lock && flock --nonblock 9 && return
  echo "another run, or a process that it has left, holds .cache/ci/lock; fuser -v .cache/ci/lock names it" >&2
  exit 2
}

apt_install() {
  dpkg --status "$@" >/dev/null 2>&1 && return
  set_up apt-get update && set_up apt-get install -y --no-install-recommends "$@"
}

# npm keeps a copy of what it has installed, so an older copy means that the packages have changed since.
install_packages() { [ node_modules/.package-lock.json -nt package-lock.json ] || set_up npm ci; }

interop() { npm run --silent test:interop -- --seed "$CI_SEED" --jobs 2 "$@"; }
robustness() { npm run --silent test:robustness -- --seed "$CI_SEED" "$@"; }
drill() { npm run --silent test:drill -- --jobs 2 "$@"; }
results() { bun test/runner/results/main.ts "$@"; }
sim() { npm run --silent sim -- "$@"; }
with_fronts() { ETCD_FRONT_THREADS=2 "$@"; }
on_deno() { interop --subject "$PWD/node_modules/.bin/deno run -A $PWD/src/main.ts" "$@"; }

# Prints the path of the file that users download, whose machine code differs slightly from that of dist/keelson. The
# release is built first, unless that of this commit and these sources exists.
released_executable() {
  local subject directory
  subject=$(results subject) || return
  directory=$PWD/.cache/ci/released/${subject// /-}
  if [ ! -e "$directory/keelson" ] || [ ! -e dist/release/SHA256SUMS ]; then
    { apt_install libc6-arm64-cross qemu-user-static && npm run --silent release; } >&2 &&
      rm -rf "${directory%/*}" && mkdir -p "$directory" &&
      tar -xzf dist/release/keelson-[0-9]*-linux-x64.tar.gz -C "$directory" --strip-components=1 || return
  fi
  echo "$directory/keelson"
}
# on_released SUITE ARGUMENTS: runs a suite of real processes on that file.
on_released() {
  local executable
  executable=$(released_executable) && "$@" --subject "$executable"
}

is_chosen() { [[ ${#chosen[@]} -eq 0 || " ${chosen[*]} " == *" $1 "* ]]; }

# start NAME MINUTES: starts a step in the background. It is killed, and fails, when the time is over.
start() {
  case $mode in
    list) echo "$1" ;;
    run)
      is_chosen "$1" || return 0
      setsid timeout --kill-after 10 "$2m" bash "$script" --step "$1" "$logs/$1.log" >"$logs/$1.log" 2>&1 </dev/null &
      process_ids[$1]=$!
      start_times[$1]=$(date +%s)
      ;;
  esac
}

# finish NAME: waits for a step that was started, and reports it. Fails if the step did.
finish() {
  [[ -v process_ids[$1] ]] || return 0
  local log="$logs/$1.log" status
  echo "--- $1"
  wait "${process_ids[$1]}"
  status=$?
  unset "process_ids[$1]"
  # A step in the background may have ended long ago.
  local seconds=$(($(date -r "$log" +%s) - start_times[$1]))
  if [ $status -eq 0 ]; then
    passed=$((passed + 1))
    { grep -aE "$CASE_LINES" "$log" || tail -n 4 "$log"; } | cut -c 1-200 | indent
    echo "ok   $1 ($seconds s)"
    return 0
  fi
  failed+=("$1")
  { tail -n $FAILURE_LINES "$log"; echo; failures "$log"; } | cut -c 1-1000 | indent
  [ $status -eq 124 ] && status="$status, timed out"
  echo "FAIL $1 ($seconds s, status $status)"
  return 1
}

# Bun prints a test's error above its "(fail)" line, which may be far from the end of the log.
failures() {
  grep -a -m 3 -B 25 '^(fail)' "$1" | grep -av '^(pass)'
  grep -aE '^(FAIL|\(fail\))' "$1"
}

step() {
  start "$@"
  finish "$1"
}

# job NAME MINUTES: runs a step, and records its result. A case that a starved machine has left without a verdict fails.
job() {
  if [ "$mode" = list ]; then
    echo "$1"
    return
  fi
  is_chosen "$1" || return 0
  local run
  # The run counts as failed until it has passed, so that an interruption hides no failure.
  if ! { install_packages && run=$(results begin "${script##*/}/$1" "$CI_SEED"); }; then
    failed+=("$1")
    return 1
  fi
  KEELSON_CONCLUSIVE=1 step "$@" && { results pass "$run" || failed+=("$1"); }
}

indent() { sed 's/^/    /'; }

# The last lines name every retry, expected failure, inconclusive case and failure, and count the steps.
summarize() {
  echo "--- $((SECONDS / 60)) min $((SECONDS % 60)) s, seed $CI_SEED, logs in $logs"
  (cd "$logs" && grep -aH '^retried set-up: ' -- *.log) || echo "no retries"
  (cd "$logs" && grep -aHo 'expected failure: .*' -- *.log | sort -u)
  (cd "$logs" && grep -aH '^inconclusive ' -- *.log) | cut -c 1-200 |
    awk '{ print } END { print NR " inconclusive" }'
  for name in "${failed[@]}"; do echo "failed: $name; to repeat it: ${SEED_SETTING:-}.ci/${script##*/} $name"; done
  echo "$passed passed, ${#failed[@]} failed"
  [ ${#failed[@]} -eq 0 ]
}

# Calls the script's `steps` function, which lists the steps in their order.
main() {
  if [ "${1:-}" = --step ]; then
    # The time of the log is when the step ended.
    trap "touch '$3'" EXIT
    "step_$2"
    exit
  fi
  # These would change what a step tests. A step that needs one sets it itself, or gets it from `job`.
  unset ETCD_FRONT_THREADS KEELSON_RING KEELSON_SEED KEELSON_CONCLUSIVE
  local names
  mode=list
  names=$(steps)
  if [ "${1:-}" = --list ]; then
    echo "$names"
    exit
  fi
  chosen=("$@")
  for name in "${chosen[@]}"; do
    grep -qxF -- "$name" <<<"$names" && continue
    echo "no step is called \"$name\"; the steps are:" $names >&2
    exit 2
  done
  lock_checkout
  export CI_SEED
  if [[ ! $CI_SEED =~ ^[1-9][0-9]*$ ]]; then
    echo "CI_SEED must be a positive integer, not \"$CI_SEED\"" >&2
    exit 2
  fi
  mode=run
  logs=.cache/ci/$(date +%Y%m%d-%H%M%S)-${script##*/}-$$
  mkdir -p "$logs"
  trap 'kill "${process_ids[@]}" 2>/dev/null; wait; exit 130' INT TERM HUP
  echo "seed $CI_SEED"
  steps
  summarize
}
