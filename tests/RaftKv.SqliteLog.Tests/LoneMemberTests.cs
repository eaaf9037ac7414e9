using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.SqliteLog;
using RaftKv.SqliteLog.Tests.Support;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.SqliteLog.Tests;

/// <summary>Source: <see cref="MemberOptionsBase.OpenLog"/>, with one member.</summary>
public sealed class LoneMemberTests : IDisposable
{
    private static readonly Func<string, ILogStore> Sqlite = folder => new SqliteLogStore(folder);

    private readonly TemporaryFolder _folder = new();
    private readonly LineLogger _log = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("Append", false)]
    [InlineData("WriteHardState", false)]
    [InlineData("Flush", false, Traits = ["Category", "Long"])]
    [InlineData("Flush", true)]
    public async Task A_log_store_that_throws_stops_the_member_with_one_error_and_is_not_retried(string method, bool isFull)
    {
        Exception thrown = isFull ? new StorageFullException("No room.") : new TimeoutException("The database is away.");
        WatchedStore? watched = null;
        await using (KeyValueStore store = await OpenAsync("data", folder => watched = new WatchedStore(Sqlite(folder))))
        {
            await store.PutAsync("k", "v");
            watched!.Fail(method, thrown);

            await Assert.ThrowsAsync<RaftKvException>(async () => await store.PutAsync("k", "never acknowledged"));

            RaftKvException fault = await Assert.ThrowsAsync<RaftKvException>(() => store.Completion);
            Assert.Equal(RaftKvError.Storage, fault.Error);
            Assert.Contains($"WatchedStore.{method} threw {thrown.GetType().Name}: {thrown.Message}", fault.Message, StringComparison.Ordinal);
            Assert.Same(thrown, fault.GetBaseException());
        }
        Assert.Equal(["Dispose"], watched.CallsAfterFailure);
        await HasKeyAsync("data", Sqlite);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Long"])]
    public async Task An_erasure_cleans_a_log_store_that_supports_it_and_reports_any_other(bool isErasable)
    {
        Requires.NoWine("Wine cannot rename over an open file.");
        await using KeyValueStore store = await OpenAsync("data", isErasable ? Sqlite : folder => new WatchedStore(Sqlite(folder)));
        await store.PutAsync("customer", "Jane Doe");
        await store.DeleteAsync("customer");

        ErasureStatus status = await store.EraseAsync();

        await store.DisposeAsync();
        Assert.Equal(isErasable, status.IsComplete);
        if (isErasable)
        {
            string[] files = Directory.GetFiles(_folder.Path, "*", SearchOption.AllDirectories);
            Assert.DoesNotContain(files, static file => File.ReadAllBytes(file).AsSpan().IndexOf("Jane Doe"u8) >= 0);
        }
        else
        {
            Assert.Contains(nameof(IErasableLogStore), Assert.Single(status.Members[0].Remainders), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("Read")]
    [InlineData("ReadHardState")]
    [InlineData("Open")]
    public async Task An_unreadable_log_store_fails_startup_and_is_not_treated_as_damaged(string method)
    {
        await WriteAsync("data", Sqlite);

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("data", folder =>
            method == "Open" ? throw new TimeoutException("The database is away.") : new WatchedStore(Sqlite(folder)).Fail(method)));

        Assert.Equal(RaftKvError.Storage, refused.Error);
        Assert.Contains("The database is away", refused.Message, StringComparison.Ordinal);
        await HasKeyAsync("data", Sqlite);
    }

    [Long]
    [Fact]
    public async Task A_log_store_that_lost_flushed_writes_is_rejected_until_the_operator_accepts_the_loss()
    {
        string killed = Path.Combine(_folder.Path, "killed");
        await using (KeyValueStore store = await OpenAsync("data", Sqlite))
        {
            for (int i = 0; i < 100; i++)
                await store.PutAsync($"k{i}", "v");

            // The files as kill -9 leaves them. SQLite takes a damaged frame of its write-ahead log for the end.
            string data = Path.Combine(_folder.Path, "data");
            foreach (string file in Directory.GetFiles(data, "*", SearchOption.AllDirectories).Where(file => new FileInfo(file).Length > 0))
                await CopyOpenFileAsync(file, Path.Combine(killed, Path.GetRelativePath(data, file)));
        }
        string wal = Database.PathIn(killed) + "-wal";
        byte[] frames = await File.ReadAllBytesAsync(wal);
        frames[frames.Length / 2] ^= 1;
        await File.WriteAllBytesAsync(wal, frames);

        for (int start = 0; start < 2; start++)
        {
            RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("killed", Sqlite));
            Assert.Equal(RaftKvError.Storage, refused.Error);
            Assert.Contains("lacks acknowledged writes", refused.Message, StringComparison.Ordinal);
        }
        File.Delete(Path.Combine(killed, "log.mark"));
        await using KeyValueStore accepted = await OpenAsync("killed", Sqlite);
        Assert.InRange(await accepted.CountAsync(KeyRange.All), 1, 99);
    }

    [Fact]
    public async Task An_exception_from_closing_the_log_store_is_logged_and_the_directory_is_released()
    {
        await WriteAsync("data", folder => new WatchedStore(Sqlite(folder)).Fail("Dispose"));

        Assert.Contains(_log.Lines, line => line.Contains("threw when it was closed", StringComparison.Ordinal));
        await HasKeyAsync("data", Sqlite);
    }

    [Fact]
    public async Task A_missing_or_unconfigured_log_store_fails_startup_instead_of_creating_a_new_member()
    {
        await WriteAsync("data", Sqlite);
        File.Move(Database.PathIn(At("data")), At("away.db"));

        Assert.Contains("is missing: the log store SqliteLogStore", await RefusedAsync("data", Sqlite), StringComparison.Ordinal);
        Assert.Contains("same OpenLog", await RefusedAsync("data", null), StringComparison.Ordinal);
        Assert.Equal(RaftKvError.WrongDirectory, Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(At("data"), "next")).Error);

        File.Move(At("away.db"), Database.PathIn(At("data")), overwrite: true);
        await HasKeyAsync("data", Sqlite);
    }

    [Theory]
    [InlineData("used")]
    [InlineData("built-in", Traits = ["Category", "Long"])]
    [InlineData("empty", Traits = ["Category", "Long"])]
    public async Task The_log_store_of_another_member_is_rejected(string data)
    {
        await WriteAsync("data", Sqlite);
        await WriteAsync("used", Sqlite);
        await WriteAsync("built-in", null);

        Assert.Contains("holds a log that does not belong", await RefusedAsync(data, _ => Sqlite(At("data/log"))), StringComparison.Ordinal);

        await HasKeyAsync("data", Sqlite);
    }

    [Theory]
    [InlineData("Append")]
    [InlineData("Flush")]
    [InlineData("Read", Traits = ["Category", "Long"])]
    public async Task The_built_in_log_migrates_into_the_log_store_even_after_an_interrupted_migration(string method)
    {
        await WriteAsync("data", null);
        await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("data", folder => new WatchedStore(Sqlite(folder)).Fail(method)));

        await HasKeyAsync("data", Sqlite);

        Assert.Empty(Directory.GetFiles(At("data/wal")));
        await HasKeyAsync("data", Sqlite);
    }

    [Fact]
    public async Task A_partial_migration_is_rejected_once_the_built_in_log_has_newer_entries()
    {
        await WriteAsync("data", null);
        await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("data", folder => new WatchedStore(Sqlite(folder)).Fail("Read")));
        await WriteAsync("data", null);

        Assert.Contains("holds a log that does not belong", await RefusedAsync("data", Sqlite), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restore_and_ForceNewCluster_work_with_a_custom_log_store()
    {
        await WriteAsync("data", Sqlite);
        using MemoryStream backup = new();
        await using (KeyValueStore store = await OpenAsync("data", Sqlite))
            await store.BackupAsync(backup);
        backup.Position = 0;

        StoreRecovery.Restore(Options("new", Sqlite), backup);
        await HasKeyAsync("new", Sqlite);
        StoreRecovery.ForceNewCluster(Options("new", Sqlite), "next");

        await using KeyValueStore forced = await KeyValueStore.OpenAsync(Options("new", Sqlite, "next"));
        Assert.Equal("v", (await forced.GetAsync("k"))?.ValueText);
        Assert.Empty(Directory.GetFiles(At("new/wal")));
    }

    [Fact]
    public async Task Log_damage_covered_by_the_checkpoint_loses_no_data()
    {
        await using (KeyValueStore store = await OpenAsync("data", Sqlite))
            await store.PutAsync("other", "to be damaged");
        await WriteAsync("data", Sqlite);
        // Not by its place: the entry that activates a format comes at a time of its own, and no checkpoint has that.
        Database.Change(At("data"), "UPDATE entries SET entry = x'00' WHERE instr(entry, CAST('to be damaged' AS BLOB)) > 0");

        await HasKeyAsync("data", Sqlite);

        Assert.Contains(_log.Lines, line => line.Contains(" of group 0 is missing or damaged", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_damaged_hard_state_fails_startup_and_is_not_overwritten()
    {
        await WriteAsync("data", Sqlite);
        Database.Change(At("data"), "UPDATE hard_states SET grp = 5 WHERE grp = 0");

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("data", Sqlite));

        Assert.Contains("the hard state of group 0 is missing or damaged", refused.Message, StringComparison.Ordinal);
        Database.Change(At("data"), "UPDATE hard_states SET grp = 0 WHERE grp = 5");
        await HasKeyAsync("data", Sqlite);
    }

    [Fact]
    public async Task Several_groups_share_one_log_store_and_one_of_them_can_be_removed()
    {
        RaftNodeOptions options = new() { DataDirectory = At("data"), OpenLog = Sqlite, RequestTimeout = Until.WaitLimit };
        for (int run = 1; run <= 2; run++)
        {
            await using NodeHost host = await NodeHost.OpenAsync(options);
            for (int group = 0; group < 3; group++)
            {
                ListMachine machine = new();
                await using RaftNode node = await host.StartGroupAsync(new GroupId(group), [], machine);
                await node.ProposeAsync(new[] { (byte)group });
                Assert.Equal(Enumerable.Repeat(new[] { (byte)group }, run), machine.Commands);
            }
        }

        await using NodeHost last = await NodeHost.OpenAsync(options);
        await last.ForgetGroupAsync(new GroupId(1));
        Assert.Equal([new GroupId(0), new GroupId(2)], last.StoredGroups);
    }

    [Fact]
    public async Task An_application_keeps_the_log_store_in_its_log_directory()
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { ContentRootPath = _folder.Path, DisableDefaults = true });
        builder.Environment.EnvironmentName = Environments.Development;
        builder.AddRaftKv(options => (options.OpenLog, options.LogDirectory, options.RequestTimeout) = (Sqlite, "fast", Until.WaitLimit));
        using IHost host = builder.Build();
        await host.StartAsync();

        await host.Services.GetRequiredService<IKeyValueStore>().PutAsync("k", "v");
        await host.StopAsync();

        Assert.True(File.Exists(At($"fast/{SqliteLogStore.FileName}")));
        Assert.Empty(Directory.GetFiles(_folder.Path, "*.wal", SearchOption.AllDirectories));
    }

    private string At(string name) => Path.GetFullPath(name, _folder.Path);

    private KeyValueStoreOptions Options(string data, Func<string, ILogStore>? open, string cluster = "orders") => new()
    {
        DataDirectory = At(data),
        OpenLog = open,
        ClusterId = cluster,
        LogSegmentBytes = 64 * 1024,
        RequestTimeout = Until.WaitLimit,
        LoggerFactory = _log,
    };

    private static async Task CopyOpenFileAsync(string from, string to)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(to)!);
        await using FileStream source = new(from, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        await using FileStream copy = File.Create(to);
        await source.CopyToAsync(copy);
    }

    private Task<KeyValueStore> OpenAsync(string data, Func<string, ILogStore>? open) => KeyValueStore.OpenAsync(Options(data, open));

    private async Task WriteAsync(string data, Func<string, ILogStore>? open)
    {
        await using KeyValueStore store = await OpenAsync(data, open);
        await store.PutAsync("k", "v");
    }

    private async Task HasKeyAsync(string data, Func<string, ILogStore>? open)
    {
        await using KeyValueStore store = await OpenAsync(data, open);
        Assert.Equal("v", (await store.GetAsync("k"))?.ValueText);
        await store.PutAsync("more", "v");
    }

    private async Task<string> RefusedAsync(string data, Func<string, ILogStore>? open)
    {
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(data, open));
        Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
        return refused.Message;
    }
}
