#!/bin/sh
# One shard of a sweep as a task of a Slurm job array. All nodes need the same `sim` on their PATH,
# and a shared folder for --out.
#
#   sbatch --wait --array=0-7 deploy/sweep.sbatch 8 node-failure --seeds 0..10000 --out results
#   sim merge results
#
# The number of shards is an argument instead of the size of the array, so that `--array=3` repeats
# shard 3 of 8.
#SBATCH --job-name=sim-sweep
#SBATCH --requeue
set -eu
total=${1:?the first argument is the number of shards}
shift
exec sim sweep "$@" --shard "${SLURM_ARRAY_TASK_ID:?submit with --array}/$total" --jobs "${SLURM_CPUS_PER_TASK:-1}"
