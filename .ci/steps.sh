# What .ci/run and .ci/full share. The step NAME is the function step_NAME.

name='' times=''

end_step() {
    [ -z "$name" ] || times+=$(printf '%5d s  %s%s' "$SECONDS" "$name" "${1:-}")$'\n'
    name=''
}

# Runs the given steps, or all of the array `steps`, until one fails. Then prints their times.
run_steps() {
    [ $# -gt 0 ] || set -- "${steps[@]}"
    for name in "$@"; do
        declare -F "step_$name" > /dev/null ||
            { echo "there is no step '$name'; choose from: ${steps[*]}" >&2; exit 2; }
    done
    trap 'end_step ": FAILED"; printf "\n%s" "$times"' EXIT
    for name in "$@"; do
        SECONDS=0
        printf '\n== %s\n' "$name"
        "step_$name"
        end_step
    done
}

# need PROGRAM PACKAGE installs the Debian package if the program is missing.
need() {
    if ! command -v "$1" > /dev/null; then
        echo "$1 is missing: installing the package $2"
        apt-get update
        apt-get install --yes --no-install-recommends "$2"
    fi
}
