using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using RaftKv.Node.Persistence;

namespace RaftKv.Node.Tests.Start;

/// <summary>Lists every file that a member can create in its directory, and compares the forecast with the start for each state of it.</summary>
public sealed partial class DirectoryFileTests
{
    private static readonly string Disk = PreparedDirectory.DiskIdentity;

    // Each source file with the number of its calls that create a file, and the files that they create.
    private static readonly (string Source, int Calls, string[] Files)[] Creators =
    [
        ("IdentityFile.cs", 1, ["identity", "identity.next", "identity.new"]),
        ("BootstrapProposalFile.cs", 1, ["binding", "binding.new"]),
        ("LogOwnerFile.cs", 1, ["wal/owner", "wal/owner.next", "wal/owner.new"]),
        ("LostLogGuard.cs", 1, ["log.created"]),
        ("FirstLeaderMarker.cs", 1, ["first-leader"]),
        ("GitIgnoreFile.cs", 1, [".gitignore"]),
        ("DataDirectory.cs", 1, ["wal/missing.wal.damaged"]),
        ("StateFileLocator.cs", 1, ["store.created"]),
        ("DataDirectorySeeder.cs", 2, ["founding", "restored"]),
        ("ForceNewClusterOperation.cs", 1, ["raise-0"]),
        ("InitialStateMarker.cs", 1, ["initial-state-0"]),
        ("SecondClusterMarker.cs", 1, ["second-cluster"]),
        ("JoinedClusterMarkers.cs", 2, ["joined-0-00000000000000ab", "joined-unknown", "joined-empty-0"]),
        ("OriginMarkers.cs", 3, ["origin-empty", "origin-0-state_1_2"]),
        ("SplitBrainMarkers.cs", 3, [$"led-alone-0-{Disk}", $"second-leader-0-{Disk}", $"other-origin-0-{Disk}"]),
        ("LogEraser.cs", 1, ["erased-0-9"]),
        ("CheckpointFileStore.cs", 2, ["store/checkpoint.new", "store/checkpoint.received"]),

        // The helper itself, and a scratch copy.
        ("MarkerFile.cs", 1, []),
        ("ScratchLog.cs", 1, []),
    ];

    // RaftKv.Storage creates these. StartRecordTests damages the log's segments, and InMemoryStateMachineTests the checkpoint.
    private static readonly string[] StorageFiles = ["LOCK", "log.mark", "store/store.db", "store/store.db.damaged", "shared-log-0/copy.wal"];

    [Fact]
    public void Every_call_that_creates_a_file_is_listed()
    {
        IEnumerable<string> found =
            from path in Directory.EnumerateFiles(Path.Combine(PackageFeed.Root, "src", "RaftKv.Node"), "*.cs", SearchOption.AllDirectories)
            let calls = CreatingCall().Count(File.ReadAllText(path))
            where calls > 0
            select $"{Path.GetFileName(path)} ({calls})";

        string[] unlisted = [.. found.Except(Creators.Select(static creator => $"{creator.Source} ({creator.Calls})"))];

        Assert.True(
            unlisted.Length == 0,
            $"{string.Join(", ", unlisted)}: list the new file here and in docs/internals/members.md. If it can change a start, read it in "
            + "StartFactReader, decide in StartPolicy, and report it in StoppedMemberChecker.");
    }

    [Long]
    [Fact]
    public async Task The_forecast_equals_the_start_whether_a_file_is_present_missing_or_damaged()
    {
        (string Kind, string[] Changes, string Settings)[] starts =
        [
            .. from file in Creators.SelectMany(static creator => creator.Files).Concat(StorageFiles)
               from change in (string[])[$"with {file}", $"without {file}", $"garbled {file}"]
               from member in ((string Kind, string Settings)[])[("sole", "alone"), ("sole", "peers"), ("of three compacted", "host")]
               select (member.Kind, (string[])[change], member.Settings),
            ("sole", ["with initial-state-0", "no state"], "alone"),
            ("of three", ["later format"], "three"),
        ];
        ConcurrentBag<string> errors = [];

        await Parallel.ForEachAsync(starts, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (start, _) =>
        {
            if ((await RecordedStart.RunAsync(start.Kind, start.Changes, start.Settings)).ForecastError is { } error)
                errors.Add($"{string.Join(", ", [start.Kind, .. start.Changes, start.Settings])}: {error}");
        });

        Assert.True(errors.IsEmpty, string.Join('\n', errors.Order(StringComparer.Ordinal)));
    }

    [GeneratedRegex(@"MarkerFile\.(Try)?Create\(|AtomicFileWriter\.(Write|CreateTemporary)\(|([Rr]oot|[Dd]irectory|[Ff]older)\.Create\(")]
    private static partial Regex CreatingCall();
}
