using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Node;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>An offline command or a recovery call.</summary>
/// <param name="Name">Its name in a failure.</param>
/// <param name="RunAsync">Runs it.</param>
/// <param name="ReadBackAsync">Reads the data that it promises after a success. Null if it promises none.</param>
/// <param name="OnlyReads">Whether it must leave every file of the member as it is.</param>
internal sealed record RecoveryCommand(string Name, Func<Task<Outcome>> RunAsync, Func<Task<Outcome>>? ReadBackAsync, bool OnlyReads = false)
{
    public static RecoveryCommand[] AllFor(StoppedMember member)
    {
        string data = $"--data-dir={member.Data}", output = $"--output={member.Output}";
        Task<Outcome> StartRestoredAsync() => StoppedMember.StartStoreAsync(new() { DataDirectory = member.Data, ClusterId = "new" });
        Task<Outcome> StartWithOptionsAsync() => StoppedMember.StartStoreAsync(member.StoreOptions("new"));
        return
        [
            OfTool(["check", data], null) with { OnlyReads = true },
            OfTool(["inspect", data], null) with { OnlyReads = true },
            OfTool(["check-etcd", data], null) with { OnlyReads = true },
            OfTool(["snapshot", "status", member.Data], null) with { OnlyReads = true },
            OfTool(["salvage", data, output], () => ReadSalvagedAsync(member)) with { OnlyReads = true },
            OfTool(["export", data, output], () => member.StartServerOnAsync(
                member.Kind == DirectoryKind.Survivor ? Path.Combine(member.Output, "data") : member.Output, "--force-new-cluster")),
            OfTool(["discard-etcd", data], () => member.StartAsync()),
            OfTool(ForceArguments(member), () => StartRaisedAsync(member)),
            OfTool(["snapshot", "restore", member.Input("snapshot"), data], () => member.StartServerOnAsync(member.Data)),
            OfTool(["snapshot", "restore", member.Input("backups"), data], () => member.StartServerOnAsync(member.Data)),
            OfTool(["snapshot", "restore", member.Input("backup"), data, "--embedded", "--cluster-id=new"], StartRestoredAsync),
            OfCall("ClusterRecovery.FindLogDirectory", () => ClusterRecovery.FindLogDirectory(member.Data, null), null) with { OnlyReads = true },
            OfCall("ClusterRecovery.ForceNewCluster", () => ClusterRecovery.ForceNewCluster(member.NodeOptions(), "new", null),
                () => member.StartAsync("new")),
            OfCall("StoreRecovery.ForceNewCluster(path)", () => StoreRecovery.ForceNewCluster(member.Data, "new"), () => StartRaisedAsync(member)),
            OfCall("StoreRecovery.ForceNewCluster(options)", () => StoreRecovery.ForceNewCluster(member.StoreOptions(), "new"),
                () => StartRaisedAsync(member)),
            OfCall("StoreRecovery.Restore", () => RestoreBackup(member), StartWithOptionsAsync),
            OfCall("EtcdTakeover.Restore", () => RestoreSnapshot(member), StartWithOptionsAsync),
            OfCall("RestorePoint.Restore", () => RestorePoint.Find(new() { Folder = member.Input("backups") }).Restore(member.StoreOptions("new")),
                StartWithOptionsAsync),
        ];
    }

    public static string[] ForceArguments(StoppedMember member) =>
        ["force-new-cluster", $"--data-dir={member.Data}", "--yes", .. member.IsServer ? (string[])[] : ["--cluster-id=new"]];

    public static async Task<Outcome> RunToolAsync(params string[] arguments)
    {
        (int exitCode, string output) = await Tool.RunAsync(arguments);
        Assert.True(exitCode is 0 or 1, output);
        return new Outcome(exitCode == 0 ? "" : null, output);
    }

    /// <summary>Starts a forced member. A key-value store whose revision was not raised does not count as having its data.</summary>
    public static async Task<Outcome> StartRaisedAsync(StoppedMember member)
    {
        Outcome start = await member.StartAsync("new");
        return start.Revision == 0 || start.IsRaised ? start : start with { Data = $"{start.Data} at the old revision" };
    }

    public static async Task<Outcome> ReadSalvagedAsync(StoppedMember member)
    {
        if (member.Kind == DirectoryKind.LocalStore)
            return StoppedMember.OpenLocalStore(member.Output);
        string restored = Path.Combine(member.Output, "restored");
        await Tool.SucceedAsync("snapshot", "restore", Path.Combine(member.Output, "store.db"), "--embedded", $"--data-dir={restored}");
        return await StoppedMember.StartStoreAsync(new() { DataDirectory = restored });
    }

    private static RecoveryCommand OfTool(string[] arguments, Func<Task<Outcome>>? readBack) =>
        new(string.Join(' ', arguments.TakeWhile(static argument => argument[0] != '-').Select(Path.GetFileName)),
            () => RunToolAsync(arguments), readBack);

    private static RecoveryCommand OfCall(string name, Action call, Func<Task<Outcome>>? readBack) => new(name, () => Outcome.OfAsync(() =>
    {
        call();
        return Task.FromResult(new Outcome(""));
    }), readBack);

    private static void RestoreBackup(StoppedMember member)
    {
        using FileStream backup = File.OpenRead(member.Input("backup"));
        StoreRecovery.Restore(member.StoreOptions("new"), backup);
    }

    private static void RestoreSnapshot(StoppedMember member)
    {
        using EtcdSnapshotFile snapshot = EtcdSnapshotFile.Open(member.Input("snapshot"), true, 0, null);
        EtcdTakeover.Restore(snapshot, member.StoreOptions("new"));
    }
}
