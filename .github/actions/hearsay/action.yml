name: Hearsay
description: Installs or builds the hearsay binary, adds it to the PATH for later steps, and optionally runs it.
inputs:
  arguments:
    description: >-
      The arguments to pass to `hearsay`, such as `run quickstart --for 1h --jobs auto`. They are split
      at spaces and line breaks, and quotes have no special meaning. If this input is empty, the
      action only installs the binary.
    required: false
    default: ""
  archive:
    description: >-
      The URL or path of an archive that you have built with `.ci/release`. Its `.sha256` file must be
      next to it. If this input is empty, the action builds Hearsay from source and caches the binary.
    required: false
    default: ""
  known:
    description: >-
      The path of a file that records known findings, such as `known.json`. The action passes it to
      `hearsay` as `--known` and stores it in the GitHub Actions cache between runs of the job.
      Each job of a matrix has its own findings.
    required: false
    default: ""
runs:
  using: composite
  steps:
    - name: Install the release archive
      if: inputs.archive != ''
      shell: bash
      env:
        ARCHIVE: ${{ inputs.archive }}
      run: bash "$GITHUB_ACTION_PATH/install-archive" "$ARCHIVE" ~/.hearsay
    - name: Compute the cache key
      if: inputs.archive == ''
      id: sources
      shell: bash
      # Only the inputs of the build are hashed. The checkout may also contain documentation, tests
      # and the results of earlier steps, and none of those should cause a rebuild. The key includes
      # the OS release because the binary depends on the version of the C library.
      run: |
        cd "$GITHUB_ACTION_PATH/../../.."
        manifests=(*/Cargo.toml)
        hash=$(
          find Cargo.toml Cargo.lock .cargo "${manifests[@]%/*}" \
            -type d \( -name tests -o -name benches -o -name fuzz -o -name target \) -prune \
            -o -type f ! -name README.md -print0 |
            LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum
        )
        source /etc/os-release
        echo "key=hearsay-$ID-${VERSION_ID:-rolling}-$RUNNER_ARCH-${hash%% *}" >> "$GITHUB_OUTPUT"
    - name: Restore the binary from the cache
      if: inputs.archive == ''
      id: cache
      uses: actions/cache/restore@v6
      with:
        path: ~/.hearsay/bin
        key: ${{ steps.sources.outputs.key }}
    - name: Build the binary
      if: inputs.archive == '' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      run: |
        cd "$GITHUB_ACTION_PATH/../../.."
        cargo build --release --locked --target-dir "$RUNNER_TEMP/hearsay-target"
        install -D "$RUNNER_TEMP/hearsay-target/release/hearsay" ~/.hearsay/bin/hearsay
    # Saved here because `actions/cache` would not save it after a job that finds a violation.
    - name: Save the binary in the cache
      if: inputs.archive == '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ~/.hearsay/bin
        key: ${{ steps.sources.outputs.key }}
    - name: Add the binary to the PATH
      shell: bash
      run: echo "$HOME/.hearsay/bin" >> "$GITHUB_PATH"
    - name: Allow unprivileged user namespaces
      shell: bash
      # Hearsay runs real processes in a user namespace, which AppArmor restricts on Ubuntu 24.04.
      # The setting applies to the whole machine, so the action changes it only on GitHub-hosted
      # runners, which are discarded after the job.
      run: |
        setting=kernel.apparmor_restrict_unprivileged_userns
        if [ "$(cat "/proc/sys/${setting/.//}" 2>/dev/null)" != 1 ]; then exit 0; fi
        if [ "${RUNNER_ENVIRONMENT:-}" = github-hosted ] && sudo -n sysctl -w "$setting=0"; then exit 0; fi
        echo "::warning::AppArmor restricts user namespaces on this runner, so Hearsay may be unable to run real" \
          "processes. Simulations are not affected. To lift the restriction, run: sudo sysctl -w $setting=0"
    - name: Compute the key of the known findings
      if: inputs.known != ''
      id: known
      shell: bash
      env:
        KNOWN: ${{ inputs.known }}
        MATRIX: ${{ toJSON(matrix) }}
      # The jobs of a matrix have the same name, and so can the jobs of two workflows. An entry of the cache cannot
      # change, so each use of the action saves a new one, and restores the newest.
      run: |
        hash=$(printf '%s\0' "$GITHUB_WORKFLOW" "$GITHUB_JOB" "$MATRIX" "$KNOWN" | sha256sum)
        prefix=hearsay-known-${hash%% *}-
        echo "prefix=$prefix" >> "$GITHUB_OUTPUT"
        echo "key=$prefix$GITHUB_RUN_ID-$GITHUB_RUN_ATTEMPT-$(date +%s%N)" >> "$GITHUB_OUTPUT"
    - name: Restore the known findings
      if: inputs.known != ''
      uses: actions/cache/restore@v6
      with:
        path: ${{ inputs.known }}
        key: ${{ steps.known.outputs.key }}
        restore-keys: ${{ steps.known.outputs.prefix }}
    - name: Run hearsay
      if: inputs.arguments != ''
      shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
        KNOWN: ${{ inputs.known }}
      # The runner signals only the first process of a cancelled step, so Hearsay replaces the shell.
      run: |
        set -f
        exec hearsay ${ARGUMENTS//$'\n'/ } ${KNOWN:+--known "$KNOWN"}
    - name: Save the known findings
      # A new finding fails the previous step, and must still be saved.
      if: always() && steps.known.outcome == 'success'
      uses: actions/cache/save@v6
      with:
        path: ${{ inputs.known }}
        key: ${{ steps.known.outputs.key }}
