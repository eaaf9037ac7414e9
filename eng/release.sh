#!/usr/bin/env bash
# Builds what users download into artifacts/release, and tests it with eng/verify-release: the packages, an archive of raftkv for each platform,
# and their checksums. It runs on Linux, and needs clang or gcc, zlib's headers, curl, zip and unzip.
# It also runs .ci/run, and what that leaves out: the slow tests, the data of all releases, all mutants, and the smoke run on emulated platforms
# (root on Debian 12 x64).
# Arguments go to dotnet pack, such as -p:NuGetAudit=true, or -p:RepositoryUrl=... where the checkout has no remote.
set -euo pipefail
cd "$(dirname "$0")/.."
output=$PWD/artifacts/release
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export CI=true DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1

for program in curl zip unzip sha256sum; do
  command -v "$program" >/dev/null || { echo "The release needs $program. Install it, and run this script again." >&2; exit 1; }
done
version=$(dotnet msbuild src/RaftKv.Cli -getProperty:Version)
eng/check-tag "$version"
rm -rf "$output"

# These settings shorten the builds, as in .ci/run. The release's programs are verified without them.
export DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0
# The tool's package contains its libraries, so it needs their notices.
dotnet build src/RaftKv.Cli --configuration Release -p:Lint=true "$@"
eng/notices src/RaftKv.Cli/bin/Release/net11.0/RaftKv.Cli.deps.json >"$scratch/THIRD-PARTY-NOTICES.txt"
dotnet pack --output "$output" -p:Lint=true -p:ToolNotices="$scratch/THIRD-PARTY-NOTICES.txt" "$@"

own=$(dotnet msbuild src/RaftKv.Cli -getProperty:NETCoreSdkPortableRuntimeIdentifier)
for platform in linux-x64 linux-arm64 win-x64 osx-arm64; do
  # Native code can be compiled only for the build machine's platform. The others get one file with the runtime inside.
  if [ "$platform" = "$own" ]; then form=PublishAot; else form=PublishSingleFile; fi
  dotnet publish src/RaftKv.Cli --runtime "$platform" --self-contained -p:$form=true --output "$scratch/$platform"
  name=raftkv-$version-$platform
  mkdir "$scratch/$name"
  if [ "$platform" = win-x64 ]; then program=raftkv.exe; else program=raftkv; fi
  cp "$scratch/$platform/$program" LICENSE "$scratch/$name"
  eng/notices "src/RaftKv.Cli/bin/Release/net11.0/$platform/RaftKv.Cli.deps.json" >"$scratch/$name/THIRD-PARTY-NOTICES.txt"
  if [ "$platform" = win-x64 ]; then
    (cd "$scratch" && zip -qr "$output/$name.zip" "$name")
  else
    tar -czf "$output/$name.tar.gz" -C "$scratch" --owner=0 --group=0 --numeric-owner "$name"
  fi
done
(cd "$output" && sha256sum -- * >SHA256SUMS)
unset DOTNET_TieredPGO DOTNET_EnableWriteXorExecute

# Two stages are left out: the packages were built above, and all mutants run below.
RAFTKV_ALL_RELEASES=1 .ci/run build site quick long slow
eng/verify-release "$output"

RAFTKV_MUTANT_SEEDS=20000 dotnet run --project tests/RaftKv.Mutants
if [ "$(id -u) $(uname -m)" = "0 x86_64" ] && grep -qs '^12' /etc/debian_version; then
  eng/smoke
else
  echo "The smoke run was skipped. Before you publish, run eng/smoke as root on Debian 12 x64." >&2
fi
