# shellcheck shell=bash
# What .ci/run and .ci/full share: the programs that the tests need, and the durations of the steps.

# A missing real part is an error here, and no reason to skip a test.
export REQUIRE_REAL_PARTS=1

# Print the time of each test file, so that a slow file is noticed.
export PYTEST_ADDOPTS=--file-durations

# Install Debian packages, unless all of them are installed.
install_packages() {
  if ! dpkg --status "$@" &> /dev/null; then
    apt-get update --quiet
    apt-get install --quiet --yes --no-install-recommends "$@"
  fi
}

durations=()

# Announce a command, run it, and record its duration. If the command fails, the script ends with its exit code.
step() {
  local began=$SECONDS
  printf '\n[%d:%02d] %s\n' $((began / 60)) $((began % 60)) "$*"
  "$@"
  durations+=("$(printf '%7d  %s' $((SECONDS - began)) "$*")")
}

print_durations() {
  printf '\nseconds  step\n'
  printf '%s\n' "${durations[@]}"
  printf '%7d  in all\n' "$SECONDS"
}
trap print_durations EXIT
