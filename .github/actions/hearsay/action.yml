name: Hearsay
description: Builds hearsay, puts it on the PATH of the steps that follow, and runs it
inputs:
  arguments:
    description: >-
      What follows `hearsay` on the command line, such as `run quickstart --sim --seeds 100`. Words end at spaces and lines; quotes
      mean nothing. Without it the program is only built
    required: false
    default: ""
  known:
    description: >-
      A file such as `known.json`, in which findings are remembered from night to night: it is given to the command as `--known`, and kept
      in GitHub's cache between runs of this job
    required: false
    default: ""
runs:
  using: composite
  steps:
    - name: Name this version
      id: version
      shell: bash
      run: |
        cd "$GITHUB_ACTION_PATH/../../.."
        hash=$(find . -path ./target -prune -o -path ./.git -prune -o -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)
        echo "hash=${hash%% *}" >> "$GITHUB_OUTPUT"
    - name: Take the program of an earlier run
      id: cache
      uses: actions/cache@v4
      with:
        path: ~/.hearsay/bin
        key: hearsay-${{ runner.os }}-${{ runner.arch }}-${{ steps.version.outputs.hash }}
    - name: Build the program
      if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      run: |
        cd "$GITHUB_ACTION_PATH/../../.."
        # The wrapper is for debug builds, and an action may be unpacked without the right to execute it.
        RUSTC_WRAPPER= cargo build --release --locked --target-dir "$RUNNER_TEMP/hearsay-target"
        install -D "$RUNNER_TEMP/hearsay-target/release/hearsay" ~/.hearsay/bin/hearsay
    - name: Put it on the PATH
      shell: bash
      run: echo "$HOME/.hearsay/bin" >> "$GITHUB_PATH"
    - name: Take what earlier nights found
      if: inputs.known != ''
      uses: actions/cache/restore@v4
      with:
        path: ${{ inputs.known }}
        key: hearsay-known-${{ github.job }}-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: hearsay-known-${{ github.job }}-
    - name: Run it
      if: inputs.arguments != ''
      shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
        KNOWN: ${{ inputs.known }}
      run: |
        set -f
        hearsay ${ARGUMENTS//$'\n'/ } ${KNOWN:+--known "$KNOWN"}
    - name: Keep it for the next night
      # Above all when something was found.
      if: always() && inputs.known != ''
      uses: actions/cache/save@v4
      with:
        path: ${{ inputs.known }}
        key: hearsay-known-${{ github.job }}-${{ github.run_id }}-${{ github.run_attempt }}
