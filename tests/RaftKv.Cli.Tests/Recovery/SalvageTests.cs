using System.Net;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Users;
using RaftKv.Hosting;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Which logs <c>raftkv salvage</c> replays, and what it advises about the others.</summary>
[Long]
public sealed class SalvageTests : IDisposable
{
    private StoppedMember _member = null!;

    [Fact]
    public async Task Without_an_identity_a_log_elsewhere_is_replayed_once_the_operator_names_it()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.LogElsewhere);
        EmptyStore("store");
        File.Delete(At("identity"));

        await AdvisesAsync("--wal-dir");

        Assert.Contains("is unverified", (await RecoversAsync($"--wal-dir={_member.Log}")).Notes, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_log_that_contradicts_a_new_identity_is_replayed_once_the_operator_names_it()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.KilledStore);
        File.Copy(_member.Input("source/identity"), At("identity"), overwrite: true);

        await AdvisesAsync($"--wal-dir {At("wal")}");

        Assert.Contains("is unverified", (await RecoversAsync($"--wal-dir={At("wal")}")).Notes, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_group_of_unknown_kind_is_replayed_once_the_operator_states_its_kind()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.KilledStore);
        await File.WriteAllTextAsync(At("store/outbox"), "the state of a wrapper");

        await AdvisesAsync("--key-value-group 0");

        await RecoversAsync("--key-value-group=0");
    }

    [Fact]
    public async Task The_operator_selects_one_of_several_groups()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Groups);
        EmptyStore("groups/1");
        EmptyStore("groups/2");
        File.Delete(At("identity"));

        await AdvisesAsync("select one with --group");
        await AdvisesAsync("is not a key-value store", "--key-value-group=2");
        await AdvisesAsync("holds no store.db", "--group=3");

        await RecoversAsync("--group=1");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_witness_is_never_replayed(bool hasLostIdentity)
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Witness);
        EmptyStore("store");
        if (hasLostIdentity)
            File.Delete(At("identity"));

        await AdvisesAsync("is a witness", "--key-value-group=0");
    }

    [Fact]
    public async Task A_log_with_another_term_at_the_checkpoint_is_not_replayed()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.KilledStore);
        ChangeStore(static batch => batch.Commit(new StorePosition(99, 2)));

        SalvageReport report = await SalvageReport.RunAsync(_member.Data, _member.Output);

        Assert.Equal(1, report.Revision);
        Assert.Contains("does not continue the checkpoint", report.Losses, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "auth/disable")]
    [InlineData(true, "auth/enable")]
    [InlineData(false, "auth/disable")]
    public async Task A_copy_that_may_lack_users_denies_anonymous_clients_beyond_loopback_until_an_operator_decides(bool losesLog, string decision)
    {
        const string Put = """{"key":"YQ=="}""", Root = """{"name":"root","password":"p"}""";
        _member = await StoppedMember.CreateAsync(DirectoryKind.KilledStore);
        if (losesLog)
            ChangeStore(static batch => batch.Commit(new StorePosition(99, 2)));
        await SalvageReport.RunAsync(_member.Data, _member.Output);
        string restored = Path.Combine(_member.Output, "restored");
        await Tool.SucceedAsync(
            "snapshot", "restore", Path.Combine(_member.Output, MvccStore.FileName), $"--data-dir={restored}", "--embedded", "--cluster-id=new");
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(
            static options => options.AllowsAnonymousClients = true,
            builder => builder.Services.PostConfigure<RaftKvOptions>(
                options => (options.InMemory, options.Storage, options.DataDirectory, options.ClusterId) = (false, null, restored, "new")));

        Assert.Contains(losesLog ? "salvage" : "revision", (await HttpCall.PostAsync(api.PublicPort, "kv/put", Put)).Body, StringComparison.Ordinal);
        Assert.Equal(losesLog, (await HttpCall.PostAsync(api.PublicPort, decision, "{}")).Status == HttpStatusCode.Forbidden);
        await api.Services.GetRequiredService<UnprotectedApiWarningService>().ExecuteTask!;
        Assert.Single(api.Log.LinesOf(losesLog ? 720 : 109));

        await HttpCall.PostAsync(api.LoopbackPort, "auth/user/add", Root);
        await HttpCall.PostAsync(api.LoopbackPort, "auth/user/grant", """{"user":"root","role":"root"}""");
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.LoopbackPort, decision, "{}")).Status);

        Assert.Equal(decision == "auth/disable", (await HttpCall.PostAsync(api.PublicPort, "kv/put", Put)).Status == HttpStatusCode.OK);
        Assert.Null(await api.Store.Records.GetAsync("raftkv/salvaged"));
    }

    [Fact]
    public async Task A_log_is_never_replayed_on_the_checkpoint_from_before_a_raised_revision()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        await Tool.SucceedAsync(RecoveryCommand.ForceArguments(_member));
        byte[] checkpoints = await File.ReadAllBytesAsync(At("store/store.db"));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(_member.StoreOptions("new")))
            await store.PutAsync("later", "0");
        List<(bool, int)> results = [];

        foreach (int metaPage in (int[])[0, 4096])
        {
            byte[] damaged = [.. checkpoints];
            damaged[metaPage + 40] ^= 1;
            await File.WriteAllBytesAsync(At("store/store.db"), damaged);
            SalvageReport report = await SalvageReport.RunAsync(_member.Data, $"{_member.Output}{metaPage}");
            results.Add((report.IsComplete, (int)report.Json["keys"]!));
        }

        Assert.Equal([(false, 2), (true, 3)], results.Order());
    }

    [Fact]
    public async Task A_partial_restore_is_reported_and_its_copy_is_refused()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        using (IStorageDirectory folder = OsDirectory.Open(At("store")))
        {
            StorePosition applied = StoreInspector.Inspect(folder).Applied;
            ChangeStore(batch =>
            {
                // The progress of a restore: a stream's ID, the bytes applied, the revision, the position in it, and no partial entry.
                batch.PutBlob([5], [1, 7, 10, (byte)batch.Revision, 1, 0]);
                batch.Commit(applied);
            });
        }

        Assert.Contains("only a part of a backup", (await SalvageReport.RunAsync(_member.Data, _member.Output)).Losses, StringComparison.Ordinal);

        string target = Path.Combine(_member.Output, "target");
        foreach (string[] flags in (string[][])[["--embedded"], ["--embedded", "--members=1=127.0.0.1:1,2=127.0.0.1:2"], []])
        {
            await RequireRefusalAsync([$"--data-dir={target}", .. flags]);
            Assert.False(Directory.Exists(target));
            await Tool.SucceedAsync(["snapshot", "restore", _member.Input("backup"), $"--data-dir={target}", .. flags]);
            Directory.Delete(target, recursive: true);
        }

        string markOfInterruption = Path.Combine(Directory.CreateDirectory(target).FullName, "founding");
        await File.WriteAllTextAsync(markOfInterruption, "0\n");
        await RequireRefusalAsync([$"--data-dir={target}", "--embedded"]);
        Assert.True(File.Exists(markOfInterruption));

        async Task RequireRefusalAsync(string[] flags)
        {
            Outcome restore = await RecoveryCommand.RunToolAsync(["snapshot", "restore", Path.Combine(_member.Output, "store.db"), .. flags]);
            Assert.True(restore.IsRefusal && restore.Text.Contains("Restore that backup instead", StringComparison.Ordinal), restore.Text);
        }
    }

    [Fact]
    public async Task A_damaged_store_with_a_custom_log_store_is_forced_by_the_application_and_then_salvaged()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.CustomLog);
        string value = Incompressible.Text(100_000);
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(_member.StoreOptions()))
            await Task.WhenAll(store.PutAsync("large", value).AsTask(), store.DeleteAsync("b").AsTask());
        byte[] checkpoint = await File.ReadAllBytesAsync(At("store/store.db"));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(_member.StoreOptions()))
            await store.PutAsync("b", "70");
        checkpoint[checkpoint.AsSpan().IndexOf(Encoding.ASCII.GetBytes(value[50_000..50_016]))] ^= 1;
        await File.WriteAllBytesAsync(At("store/store.db"), checkpoint);

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(_member.StoreOptions(), "new"));
        Assert.Contains("pass acceptDamage", refusal.Message, StringComparison.Ordinal);
        StoreRecovery.ForceNewCluster(_member.StoreOptions(), "new", acceptDamage: true);

        Assert.True((await SalvageReport.RunAsync(_member.Data, _member.Output)).ListsAsLost("large"));
        Assert.Equal(Outcome.AllData, (await RecoveryCommand.ReadSalvagedAsync(_member)).Data);
    }

    public void Dispose() => _member?.Dispose();

    private async Task AdvisesAsync(string advice, params string[] flags)
    {
        Outcome outcome = await RecoveryCommand.RunToolAsync(["salvage", $"--data-dir={_member.Data}", $"--output={_member.Output}", .. flags]);
        Assert.True(outcome.IsRefusal && outcome.Text.Contains(advice, StringComparison.Ordinal), outcome.Text);
        Assert.DoesNotMatch("keys: [1-9]", outcome.Text);
        if (Directory.Exists(_member.Output))
            Directory.Delete(_member.Output, recursive: true);
    }

    private async Task<SalvageReport> RecoversAsync(params string[] flags)
    {
        SalvageReport report = await SalvageReport.RunAsync(_member.Data, _member.Output, flags);
        Assert.True(report.IsComplete, report.Losses);
        Assert.Equal(Outcome.AllData, (await RecoveryCommand.ReadSalvagedAsync(_member)).Data);
        return report;
    }

    private void ChangeStore(Action<MvccWriteTransaction> changeAndCommit)
    {
        using IStorageDirectory folder = OsDirectory.Open(At("store"));
        using MvccStore store = MvccStore.Open(folder, new MvccOptions());
        using (MvccWriteTransaction batch = store.BeginWrite())
            changeAndCommit(batch);
        store.Checkpoint();
    }

    private void EmptyStore(string name)
    {
        using IStorageDirectory folder = OsDirectory.Open(At(name));
        folder.Delete(MvccStore.FileName);
        MvccStore.Open(folder, new MvccOptions()).Dispose();
    }

    private string At(string name) => Path.GetFullPath(name, _member.Data);
}
