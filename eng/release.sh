#!/usr/bin/env bash
# Builds a release into artifacts/release: the packages, validated against those of the last release, and raftkv as one file for each platform.
# Arguments go to dotnet pack, such as -p:RepositoryUrl=... where the checkout has no remote.
set -euo pipefail
cd "$(dirname "$0")/.."
last_release=dc9170f0
output=$PWD/artifacts/release
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export CI=true

git archive "$last_release" | tar -x -C "$scratch"
dotnet pack "$scratch" --output "$scratch/packages" -p:RunAnalyzers=false -p:PackageVersion=0.0.0
dotnet pack --output "$output" -p:Lint=true -p:LastReleasePackages="$scratch/packages" "$@"

own=$(dotnet msbuild src/RaftKv.Cli -getProperty:NETCoreSdkPortableRuntimeIdentifier)
for platform in linux-x64 linux-arm64 win-x64 osx-arm64; do
  # Native code is compiled for the platform that builds. The others get a file with the runtime inside.
  if [ "$platform" = "$own" ]; then form=PublishAot; else form=PublishSingleFile; fi
  dotnet publish src/RaftKv.Cli --runtime "$platform" --self-contained -p:$form=true --output "$scratch/$platform"
  mkdir -p "$output/$platform"
  cp "$scratch/$platform"/raftkv* "$output/$platform"
done
