using static RaftKv.Cli.Tests.Recovery.LastReplica;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>An operator follows recovery.md on a damaged survivor, which a supervisor has started zero, one or three times.</summary>
[Long]
public sealed class LastReplicaTests(LastReplica replica) : IClassFixture<LastReplica>
{
    // Each fault, with the stage at which it occurs and what the manual's steps recover.
    private static readonly Dictionary<string, (Stage Stage, Result Result, Action<LastReplica> Inject)> Faults = new()
    {
        ["lost log"] = (Stage.Erased, Result.Checkpoint, static r => Directory.Delete(r.At("data/wal"), recursive: true)),
        ["truncated log"] = (Stage.Erased, Result.SomeLaterWrites, static r => Truncate(r, Bytes("<late 5>"))),
        ["lease page"] = (Stage.Erased, Result.Checkpoint, static r => r.DamageLeasePage()),
        ["lease page, whole log"] = (Stage.WholeLog, Result.Everything, static r => r.DamageLeasePage()),
        ["lost identity"] = (Stage.Young, Result.Everything, static r => File.Delete(r.At("data/identity"))),
        ["damaged identity"] = (Stage.Erased, Result.Everything, static r => r.Damage("", Bytes("RKID"))),
        ["covered entry"] = (Stage.Erased, Result.Forced, static r => r.Damage("wal", Bytes("<covered 1>"))),
        ["covered header"] = (Stage.Erased, Result.Forced, static r => r.DamageHeaderOf(Bytes("<covered 1>"))),
        ["late entry"] = (Stage.Erased, Result.SomeLaterWrites, static r => r.Damage("wal", Bytes("<late 5>"))),
        ["late header"] = (Stage.Erased, Result.SomeLaterWrites, static r => r.DamageHeaderOf(Bytes("<late 5>"))),
        ["leaf"] = (Stage.Erased, Result.SomeLaterWrites, static r => r.Damage("store", Bytes("<first 150>"))),
        ["leaf, whole log"] = (Stage.WholeLog, Result.Everything, static r => r.Damage("store", Bytes("<first 30>"))),
    };

    private enum Result
    {
        Forced,
        Everything,
        SomeLaterWrites,
        Checkpoint,
    }

    public static MatrixTheoryData<string, int> FaultsAndStarts => new(Faults.Keys, [0, 1, 3]);

    [Theory]
    [MemberData(nameof(FaultsAndStarts))]
    public async Task The_steps_recover_what_is_readable_and_report_the_rest(string fault, int starts)
    {
        (Stage stage, Result expected, Action<LastReplica> inject) = Faults[fault];
        await replica.ResetAsync(stage);
        inject(replica);
        await replica.StartAsync(starts);
        FolderImage before = new(replica.Data);

        Outcome check = await CheckAsync();
        Assert.True(before.IsSameAs(new FolderImage(replica.Data)));
        Assert.True(check.IsRefusal || expected == Result.Everything, check.Text);
        Assert.Equal(fault == "lost identity" && starts > 0, check.Text.Contains("does not list member", Ordinal));
        SalvageReport report = await SalvageAsync();
        await using (KeyValueStore restored = await RestoreAsync())
        {
            string[] keys = await ReadAsync(restored), past = replica.States[report.Revision];
            Assert.Empty(keys.Except(past));
            Assert.All(past.Except(keys), key => Assert.True(report.ListsAsLost(key.Split('=')[0]) || key.EndsWith($" {LockLease}", Ordinal), key));
        }
        Assert.True(report.IsComplete == expected <= Result.Everything, report.Losses);
        (long least, long most) = expected switch
        {
            Result.Checkpoint => (replica.CheckpointRevision, replica.CheckpointRevision),
            Result.SomeLaterWrites => (replica.CheckpointRevision + 10, replica.StoredRevision - 10),
            _ => (replica.StoredRevision, replica.StoredRevision),
        };
        Assert.InRange(report.Revision, least, most);
        Assert.True(report.IsComplete || report.Losses.Contains($"any writes after revision {report.Revision}", Ordinal), report.Losses);
        Assert.Contains("Other voters may have had later writes", report.Notes, Ordinal);

        if (await ForceAsync() is { IsRefusal: true } refusal)
        {
            Assert.True(expected != Result.Forced && refusal.Text.Contains("raftkv salvage", Ordinal), refusal.Text);
            Assert.Equal(report.Json.ToString(), (await SalvageReport.RunAsync(replica.Data, replica.At("second copy"))).Json.ToString());
            return;
        }
        await using KeyValueStore forced = await KeyValueStore.OpenAsync(replica.Options("new"));
        Assert.Equal(replica.States[replica.StoredRevision], await ReadAsync(forced));
    }

    [Theory, Slow]
    [InlineData("lost log", "has lost its log")]
    [InlineData("truncated log", ".wal.damaged")]
    [InlineData("lease page", "store.db.damaged")]
    public async Task Each_tool_reports_what_a_start_has_set_aside(string fault, string text)
    {
        await replica.ResetAsync();
        Faults[fault].Inject(replica);
        Assert.Contains(": repair (", (await CheckAsync()).Text, Ordinal);
        await replica.StartAsync(1);

        string[] outputs = [(await CheckAsync()).Text, (await SalvageAsync()).Losses, (await ForceAsync()).Text];

        Assert.All(outputs, output => Assert.Contains(text, output, Ordinal));
    }

    [Fact]
    public async Task Forcing_skips_a_covered_entry_only_if_nothing_else_refuses()
    {
        await replica.ResetAsync();
        Faults["covered entry"].Inject(replica);
        byte[] intact = await File.ReadAllBytesAsync(replica.At("data/store/store.db"));
        Faults["leaf"].Inject(replica);
        string before = (await CheckAsync()).Text;

        Assert.True((await ForceAsync("--accept-damage")).IsRefusal);

        Assert.Equal(before, (await CheckAsync()).Text);
        await File.WriteAllBytesAsync(replica.At("data/store/store.db"), intact);
        Assert.False((await ForceAsync()).IsRefusal);
    }

    [Fact]
    public async Task A_lock_whose_lease_is_lost_expires_and_other_leased_keys_are_reported()
    {
        await replica.ResetAsync();
        replica.DamageLeasePage();

        string losses = (await SalvageAsync()).Losses;

        Assert.Contains("authentication may be off", losses, Ordinal);
        Assert.Contains($"{DataLease:x}", losses, Ordinal);
        await using KeyValueStore restored = await RestoreAsync();
        await Until.True(async () => await restored.GetAsync(LockKey) is null, "the lock expires");
        Assert.NotNull(await restored.GetAsync("leased"));
        await restored.Leases.RevokeAsync(DataLease);
        Assert.Null(await restored.GetAsync("leased"));
    }

    [Fact]
    public async Task A_store_that_was_set_aside_before_a_complete_repair_is_read_only_as_a_last_resort()
    {
        await replica.ResetAsync(Stage.Repaired);
        Assert.True(File.Exists(replica.At("data/store/store.db.damaged")));
        Assert.False((await CheckAsync()).IsRefusal);
        Assert.True((await SalvageReport.RunAsync(replica.Data, replica.At("first copy"))).IsComplete);
        File.Delete(replica.At("data/store/store.db"));
        Directory.Delete(replica.At("data/wal"), recursive: true);

        Assert.Contains("store.db.damaged, so it is possibly stale", (await SalvageAsync()).Losses, Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Erased_data_does_not_return_after_a_repair_an_erasure_and_a_second_fault(bool losesLog)
    {
        await replica.ResetAsync(Stage.WholeLog);
        Dictionary<string, byte[]> oldSegments = Directory.GetFiles(replica.At("data/wal")).ToDictionary(static path => path, File.ReadAllBytes);
        await replica.ResetAsync(Stage.Erased);
        File.Delete(replica.At("data/store/store.db"));
        Array.ForEach(losesLog ? Directory.GetFiles(replica.At("data/wal")) : [], File.Delete);
        // A host with several groups keeps such files through an erasure.
        foreach ((string path, byte[] content) in oldSegments)
            await File.WriteAllBytesAsync($"{path}.damaged", content);
        await replica.StartAsync(1);

        SalvageReport report = await SalvageAsync();

        Assert.Equal((false, 0), (report.IsComplete, (int)report.Json["keys"]!));
    }

    [Fact]
    public async Task Another_members_log_is_not_replayed()
    {
        await replica.ResetAsync();
        Array.ForEach(Directory.GetFiles(replica.At("data/wal")), File.Delete);
        foreach (string segment in Directory.GetFiles(replica.At("data/wal", replica: 1)))
            File.Copy(segment, replica.At($"data/wal/{Path.GetFileName(segment)}"));

        SalvageReport copied = await SalvageAsync();
        File.Delete(replica.At("data/identity"));
        SalvageReport named = await SalvageReport.RunAsync(replica.Data, replica.At("second"), $"--wal-dir={replica.At("data/wal", replica: 1)}");

        Assert.Equal((replica.CheckpointRevision, replica.CheckpointRevision), (copied.Revision, named.Revision));
        Assert.Contains("may be another member's", copied.Losses, Ordinal);
        Assert.Contains("belongs to the member in", named.Losses, Ordinal);
    }

    private static StringComparison Ordinal => StringComparison.Ordinal;

    private static void Truncate(LastReplica replica, byte[] marker)
    {
        (string segment, int offset) = replica.FindInLog(marker);
        File.WriteAllBytes(segment, File.ReadAllBytes(segment)[..offset]);
    }

    private Task<Outcome> CheckAsync() => RecoveryCommand.RunToolAsync("check", $"--data-dir={replica.Data}");

    private Task<Outcome> ForceAsync(params string[] flags) =>
        RecoveryCommand.RunToolAsync(["force-new-cluster", $"--data-dir={replica.Data}", "--cluster-id=new", "--yes", .. flags]);

    private Task<SalvageReport> SalvageAsync() => SalvageReport.RunAsync(replica.Data, replica.At("copy"));

    private async Task<KeyValueStore> RestoreAsync()
    {
        await Tool.SucceedAsync("snapshot", "restore", replica.At("copy/store.db"), "--embedded", $"--data-dir={replica.At("restored")}");
        return await KeyValueStore.OpenAsync(new() { DataDirectory = replica.At("restored"), RequestTimeout = Until.WaitLimit });
    }
}
