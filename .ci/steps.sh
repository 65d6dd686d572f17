# What the scripts of this folder share. The step NAME is the function step_NAME.

# Runs the given steps, or all of the array `steps`. Then prints their times, and all failures.
run_steps() {
    local name status log times='' failures=''
    [ $# -gt 0 ] || set -- "${steps[@]}"
    for name in "$@"; do
        declare -F "step_$name" > /dev/null ||
            { echo "there is no step '$name'; choose from: ${steps[*]}" >&2; exit 2; }
    done
    log=$(mktemp)
    for name in "$@"; do
        SECONDS=0
        printf '\n== %s\n' "$name"
        # Within `if` or before `||`, a step would go on after a command has failed.
        set +e
        (set -e; "step_$name") 2>&1 | tee "$log"
        status=${PIPESTATUS[0]}
        set -e
        times+=$(printf '%5d s  %s' "$SECONDS" "$name")$'\n'
        [ "$status" -eq 0 ] || failures+=$'\n'$(echo "FAILED: $name"; errors_in "$log")$'\n'
    done
    rm "$log"
    printf '\n%s%s' "$times" "$failures"
    [ -z "$failures" ]
}

# The failed tests and the errors in a log, each once. The next line has the place of a compiler's error, or the
# message of a panic.
errors_in() {
    awk '/ FAILED$|^error|: error: |^Diff in |^FAILED|^Error: | panicked at / || after_panic || after_error && /^ *--> / {
            if (!seen[$0]++) print "    " substr($0, 1, 500)
        }
        { after_error = /^error/; after_panic = / panicked at / }' "$1"
}

# need PROGRAM PACKAGE installs the Debian package if the program is missing.
need() {
    if ! command -v "$1" > /dev/null; then
        echo "$1 is missing: installing the package $2"
        apt-get update
        apt-get install --yes --no-install-recommends "$2"
    fi
}

# ignored_for COMMAND prints the names of the tests that say so: #[ignore = "slow; `COMMAND` runs it"].
ignored_for() {
    grep --recursive --include='*.rs' --exclude-dir=target --no-filename --after-context=2 "#\[ignore = .*\`$1\`" . |
        sed -nE 's/^ *(async )?fn ([[:alnum:]_]+).*/\2/p'
}

# run_ignored COMMAND runs those tests. It fails if there is none.
run_ignored() {
    local names
    names=$(ignored_for "$1")
    # The bash of macOS has no `mapfile`.
    read -r -a names <<< "${names//$'\n'/ }"
    cargo test --locked --workspace --tests --no-fail-fast --quiet -- --ignored "${names[@]}"
}
