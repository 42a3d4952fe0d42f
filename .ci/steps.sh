# Runs the steps of .ci/run, .ci/nightly and .ci/release, which source this file.
#
#   .ci/run                 all steps
#   .ci/run lint interop    only these, without `install` unless it is named
#   .ci/run --list          the names of the steps
#
# A step is a function step_NAME, and passes if it exits with 0. No step runs twice. CI_SEED repeats an earlier run's
# seed. The log of every step is kept in .cache/ci.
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
SIMULATION_OUTPUT=.cache/ci/simulation.txt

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

apt_install() { set_up apt-get update && set_up apt-get install -y --no-install-recommends "$@"; }

interop() { npm run --silent test:interop -- --seed "$CI_SEED" --jobs 2 "$@"; }
robustness() { npm run --silent test:robustness -- --seed "$CI_SEED" "$@"; }
drill() { npm run --silent test:drill -- --jobs 2 "$@"; }
sim() { npm run --silent sim -- "$@"; }
with_fronts() { ETCD_FRONT_THREADS=2 "$@"; }
on_deno() { interop --subject "$PWD/node_modules/.bin/deno run -A $PWD/src/main.ts" "$@"; }

# The simulation prints one summary for each of its three worlds. Only the failed seeds count here.
simulate() {
  sim "$@" | tee $SIMULATION_OUTPUT
  [ "$(grep -c ' simulated hours: 0 failed, ' $SIMULATION_OUTPUT)" -eq 3 ]
}

# Whether the last `simulate` has met enough faults. A failure is an alarm about the search, not about the product.
step_minimums() {
  grep '^met too seldom: ' $SIMULATION_OUTPUT
  [ "$(grep -c ' failed, 0 kinds met too seldom; ' $SIMULATION_OUTPUT)" -eq 3 ]
}

# prepare TIER: installs and builds the outside programs that the cases of this tier need.
prepare() { interop --tier "$1" --prepare && robustness --tier "$1" --prepare; }

step_install() { set_up npm ci; }

# start NAME MINUTES: starts a step in the background. It is killed, and fails, when the time is over.
start() {
  case $mode in
    list) echo "$1" ;;
    run)
      [[ ${#chosen[@]} -eq 0 || " ${chosen[*]} " == *" $1 "* ]] || return 0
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

indent() { sed 's/^/    /'; }

# The last lines name every retry, expected failure, inconclusive case and failure, and count the steps.
summarize() {
  echo "--- $((SECONDS / 60)) min $((SECONDS % 60)) s, seed $CI_SEED, logs in $logs"
  (cd "$logs" && grep -aH '^retried set-up: ' -- *.log) || echo "no retries"
  (cd "$logs" && grep -aHo 'expected failure: .*' -- *.log | sort -u)
  (cd "$logs" && grep -aH '^inconclusive ' -- *.log) | cut -c 1-200 |
    awk '{ print } END { print NR " inconclusive" }'
  for name in "${failed[@]}"; do echo "failed: $name; to repeat it: CI_SEED=$CI_SEED .ci/${script##*/} $name"; done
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
  export CI_SEED=${CI_SEED:-$(date +%s)}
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
