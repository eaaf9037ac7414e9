namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Every offline command and recovery call, on every kind of directory: whole, and with each part missing, unreadable or damaged.</summary>
[Long]
public sealed class RecoveryMatrixTests
{
    private readonly List<string> _failures = [];

    public static TheoryData<DirectoryKind> Kinds => [.. Enum.GetValues<DirectoryKind>()];

    [Theory, Slow]
    [MemberData(nameof(Kinds))]
    public async Task A_command_keeps_its_promise_or_leaves_the_start_as_it_was(DirectoryKind kind)
    {
        Requires.SymbolicLinks();
        using StoppedMember member = await StoppedMember.CreateAsync(kind);
        FolderImage whole = new(member.Root);
        foreach ((string fault, Action inject) in Faults(member, whole).ToArray())
        {
            whole.PutBack();
            inject();
            FolderImage before = new(member.Root);
            Outcome start = await member.StartAsync();
            // Only a directory that has lost everything may start empty.
            bool hasFiles = before.Parts.Any(part => before.ContentBytes(part) > 0) || fault.EndsWith("unreadable", StringComparison.Ordinal);
            // Without these, the files of etcd look like a newly restored snapshot. A server sets its store aside for that, and warns.
            bool looksRestored = fault is "data/member/raftkv missing" or "data/member/raftkv/etcd-origin.json missing";
            if (hasFiles && start.Data is not (null or Outcome.AllData or Outcome.WaitsForPeers) && !looksRestored)
                _failures.Add($"{fault}: a start serves {start.Data}");
            FolderImage started = new(member.Root);
            await RunCommandsAsync(member, RecoveryCommand.AllFor(member), fault, before, start);
            // A start that has only served, or has changed no file, leaves a directory that the table already has.
            if (hasFiles && !looksRestored && started.Differences(before).Length > 0
                && (start.Data != Outcome.AllData || started.Parts.Any(static part => part.EndsWith(".damaged", StringComparison.Ordinal))))
                await RunCommandsAfterStartsAsync(member, fault, started, start);
        }

        Assert.True(_failures.Count == 0, string.Join('\n', _failures));
    }

    // A supervisor restarts the member before the operator takes the steps of recovery.md.
    private async Task RunCommandsAfterStartsAsync(StoppedMember member, string fault, FolderImage startedOnce, Outcome start)
    {
        RecoveryCommand[] steps =
            Array.FindAll(RecoveryCommand.AllFor(member), static command => command.Name is "check" or "salvage" or "force-new-cluster");
        await RunCommandsAsync(member, steps, $"{fault}, started once", startedOnce, start);
        await member.StartAsync();
        Outcome third = await member.StartAsync();
        await RunCommandsAsync(member, steps, $"{fault}, started three times", new FolderImage(member.Root), third);
    }

    private async Task RunCommandsAsync(StoppedMember member, RecoveryCommand[] commands, string fault, FolderImage before, Outcome start)
    {
        before.PutBack();
        foreach (RecoveryCommand command in commands)
        {
            if (await CheckAsync(member, command, before, start) is { } failure)
                _failures.Add($"{fault}: {command.Name} {failure}");
            if (!before.IsSameAs(new FolderImage(member.Root)))
                before.PutBack();
        }
    }

    private static async Task<string?> CheckAsync(StoppedMember member, RecoveryCommand command, FolderImage before, Outcome start)
    {
        Outcome result = null!;
        if (await Record.ExceptionAsync(async () => result = await command.RunAsync()) is { } crash)
            return $"throws {crash}";
        string[] changed =
            [.. before.Differences(new FolderImage(member.Root)).Where(path => !path.StartsWith(member.Output, StringComparison.Ordinal))];
        // Opening a log recycles its spare segments, and an export runs the member. The start below shows that the data is the same.
        bool IsAllowed(string path) => !command.OnlyReads && (!result.IsRefusal || command.Name == "export"
            || path.EndsWith(".wal", StringComparison.Ordinal) || path.StartsWith(Path.Combine(member.Data, "log"), StringComparison.Ordinal));
        if (!changed.All(IsAllowed))
            return $"changes {string.Join(", ", changed)}: {result.Text}";
        if (command.Name == "check" && start.Data == Outcome.AllData && result.Text.Contains("start: refuse", StringComparison.Ordinal))
            return $"forecasts a refusal, but the member starts: {result.Text}";
        if (result.IsRefusal)
            return changed.Length > 0 && await member.StartAsync() is var later && later.Data != start.Data ? $"refuses, and then: {later}" : null;
        if (command.Name == "check" && start.IsRefusal && !result.Text.Contains("log checked: false", StringComparison.Ordinal))
            return $"finds nothing, but the start fails: {start.Text.Trim().Split('\n')[^1]}";
        if (command.Name.Contains("restore", StringComparison.OrdinalIgnoreCase) && start.Data == Outcome.AllData)
            return "writes into a directory that has data";
        // This call opens no state machine, so it promises only the log.
        if (command.Name == "ClusterRecovery.ForceNewCluster" && start.IsRefusal && start.Text.Contains("store.db", StringComparison.Ordinal))
            return null;
        return command.ReadBackAsync is { } read && await read() is { Data: not Outcome.AllData } promised
            ? $"succeeds, but gives {promised.Data}: {promised.Text.Trim().Split('\n')[^1]}"
            : null;
    }

    private static IEnumerable<(string Name, Action Inject)> Faults(StoppedMember member, FolderImage whole)
    {
        yield return ("whole", static () => { });
        // An empty folder is no part of the data.
        foreach (string part in whole.Parts.Where(part => File.Exists(part) || Directory.GetFileSystemEntries(part).Length > 0).ToArray())
        {
            string name = Path.GetRelativePath(member.Root, part);
            yield return ($"{name} missing", () => Delete(part));
            yield return ($"{name} unreadable", () => MakeUnreadable(part));
            if (whole.ContentBytes(part) is not (> 0 and var length))
                continue;
            foreach (int offset in Offsets(part, length))
                yield return ($"{name} damaged at {offset}", () => Flip(part, offset));
        }
    }

    // Each page of a store, and the header and the middle of any other file.
    private static IEnumerable<int> Offsets(string path, int length) =>
        Path.GetFileName(path) == "store.db" ? Enumerable.Range(0, (length + 4095) / 4096).Select(static page => (page * 4096) + 8)
        : length < 4096 ? [0] : [8, (length + 4096) / 2];

    private static void Delete(string path)
    {
        if (Directory.Exists(path))
            Directory.Delete(path, recursive: true);
        else
            File.Delete(path);
    }

    // Unlike a missing permission, a link to itself stops root too.
    private static void MakeUnreadable(string path)
    {
        Delete(path);
        File.CreateSymbolicLink(path, path);
    }

    private static void Flip(string path, int offset)
    {
        using FileStream file = File.Open(path, FileMode.Open);
        file.Position = offset;
        int value = file.ReadByte();
        file.Position = offset;
        file.WriteByte((byte)~value);
    }
}
