name: sim whatif
description: Simulates the change of a pull request to Kubernetes manifests, and writes the verdict to the job's summary.

inputs:
  path:
    description: A kustomization, a Helm chart, a folder of manifests or a file.
    required: true
  since:
    description: The commit to compare with. It is fetched from origin if the checkout lacks it.
    default: ${{ github.event.pull_request.base.sha || github.event.merge_group.base_sha || github.event.before }}
  cluster:
    description: A dump or an imported scenario. Without it, what the old manifests need is assumed to exist.
    default: ""
  values:
    description: Files of values for a Helm chart, one per line.
    default: ""
  release:
    description: The name of the Helm release.
    default: ""
  namespace:
    description: The namespace of the release, and of manifests that name none.
    default: ""
  render:
    description: A shell command that prints the manifests. It runs with the files of the pull request.
    default: ""
  prune:
    description: Whether the deploying tool deletes removed objects, true or false. Empty if that is not known.
    default: ""
  accept-file:
    description: The file of accepted findings.
    default: ""
  args:
    description: Further arguments of sim whatif, one per line.
    default: ""

outputs:
  status:
    description: The exit status of sim whatif. The step fails unless it is 0.
    value: ${{ steps.whatif.outputs.status }}
  report:
    description: The path of the report in Markdown, for a comment.
    value: ${{ steps.whatif.outputs.report }}

runs:
  using: composite
  steps:
    - id: program
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/cache-key"
    - id: cache
      if: steps.program.outputs.key != ''
      uses: actions/cache/restore@v5
      with:
        key: ${{ steps.program.outputs.key }}
        path: ${{ runner.temp }}/clustersim/bin
    - if: steps.program.outputs.key != ''
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/install"
    # The program is saved before anything of the pull request runs, and whatever the verdict will be.
    - if: steps.program.outputs.key != '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        key: ${{ steps.program.outputs.key }}
        path: ${{ runner.temp }}/clustersim/bin
    - id: whatif
      shell: bash
      # The inputs reach the script as variables, so the shell never reads them as code.
      run: bash "$GITHUB_ACTION_PATH/run"
      env:
        INPUT_PATH: ${{ inputs.path }}
        INPUT_SINCE: ${{ inputs.since }}
        PULL_BASE: ${{ github.event.pull_request.base.sha }}
        PULL_BRANCH: ${{ github.event.pull_request.base.ref }}
        PULL_HEAD: ${{ github.event.pull_request.head.sha }}
        INPUT_CLUSTER: ${{ inputs.cluster }}
        INPUT_VALUES: ${{ inputs.values }}
        INPUT_RELEASE: ${{ inputs.release }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_RENDER: ${{ inputs.render }}
        INPUT_PRUNE: ${{ inputs.prune }}
        INPUT_ACCEPT_FILE: ${{ inputs.accept-file }}
        INPUT_ARGS: ${{ inputs.args }}
