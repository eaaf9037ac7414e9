using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>Servers of this build and of a release save to one folder while the leadership moves between them.</summary>
public sealed class MixedBackupTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<ServerProcess> _servers = [];
    private string[] _newFlags = [];
    private string? _key;

    private RestoreOptions Backups => new() { Folder = Path.Combine(_folder.Path, "backups"), EncryptionKey = _key };

    // Beside d5c63cea, this build must save its files without machine format 8, and beside c45f9e60 without format 9.
    [Theory, External]
    [InlineData("d5c63cea")]
    [InlineData("c45f9e60")]
    [InlineData(null)]
    public async Task Both_builds_continue_one_backup_chain_and_can_restore_it(string? commit)
    {
        string released = Requires.Release(commit);
        await StartAsync(released, ServerProcess.RaftKv);
        await using RaftKvClient client =
            new(new RaftKvClientOptions { EndPoints = string.Join(',', _servers.Select(server => server.Url)), RequestTimeout = Until.WaitLimit });
        ulong[] members = [.. (await client.Administration.ListMembersAsync()).Select(member => member.Id)];
        long revision = 0;
        for (int term = 0; term < 5; term++)
        {
            await client.Administration.MoveLeaderAsync(members[term % 2]);
            // A lease between two writes gives this build's files a journal.
            await client.PutAsync($"before/{term}", "v");
            long lease = (await client.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
            revision = (await client.PutAsync($"leased/{term}", "v", new PutOptions { Lease = lease })).Revision;
            await Until.True(() => BackupReport.Examine(Backups).Ranges.Any(range => range.LastRevision == revision), "the writes are saved");
        }

        BackupReport report = BackupReport.Examine(Backups);
        Assert.Empty(report.Defects);
        Assert.Single(report.Ranges.DistinctBy(range => range.History));
        Assert.InRange(report.Ranges[^1].FirstRevision, 1, 5);
        foreach ((int number, string program) in ((string[])[released, ServerProcess.RaftKv]).Index())
        {
            string directory = Path.Combine(_folder.Path, $"restored-{number}");
            await ServerProcess.RunProgramAsync(program, "snapshot", "restore", Backups.Folder!, "--embedded", $"--data-dir={directory}");
            await using KeyValueStore restored = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = directory });
            Assert.Equal((10, 5), (await restored.CountAsync(KeyRange.All), (await restored.Leases.ListAsync()).Count));
            Assert.Null(await restored.Records.GetAsync("raftkv/journal"));
        }
    }

    [Fact]
    [Long]
    public async Task An_upgraded_member_warns_about_unencrypted_backups_and_encrypts_them_once_it_leads()
    {
        const string Key = "the key of the backups in these tests";
        string released = Requires.Release("dc9170f0");
        string keyFile = Path.Combine(_folder.Path, "key");
        await File.WriteAllTextAsync(keyFile, Key);
        (_key, _newFlags) = (Key, [$"--backup-encryption-key-file={keyFile}"]);
        await StartAsync(released, ServerProcess.RaftKv);
        await using RaftKvClient client =
            new(new RaftKvClientOptions { EndPoints = string.Join(',', _servers.Select(server => server.Url)), RequestTimeout = Until.WaitLimit });
        async Task SaveAsync(string leader)
        {
            await client.Administration.MoveLeaderAsync((await client.Administration.ListMembersAsync()).Single(one => one.Name == leader).Id);
            long revision = (await client.PutAsync(leader, "v")).Revision;
            await Until.True(() => BackupReport.Examine(Backups).Ranges.Any(range => range.LastRevision == revision), "the write is saved");
        }

        await SaveAsync("m1");
        await SaveAsync("m0");
        await Until.True(() => _servers[1].Log.Contains("The backups are not encrypted", StringComparison.Ordinal), "the follower warns");
        string[] fulls = Directory.GetFiles(Backups.Folder!, "*.full");
        await SaveAsync("m1");
        await Until.True(() => Directory.GetFiles(Backups.Folder!, "*.full").Except(fulls).Any(), "an encrypted full backup is saved");

        Assert.Empty(BackupReport.Examine(Backups).Defects);
        Exception refusal = await Assert.ThrowsAnyAsync<Exception>(() => ServerProcess.RunProgramAsync(
            released, "snapshot", "restore", Backups.Folder!, "--embedded", $"--data-dir={Path.Combine(_folder.Path, "restored")}"));
        Assert.Contains("format 256 is not known", refusal.Message, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess server in _servers)
            await server.DisposeAsync();
        _folder.Dispose();
    }

    private async Task StartAsync(params string[] programs)
    {
        string[] peerUrls = [.. programs.Select(_ => ServerProcess.FreeUrl())];
        string cluster = string.Join(',', peerUrls.Select((url, at) => $"m{at}={url}"));
        _servers.AddRange(programs.Select((program, at) => ServerProcess.Begin(
            program, Path.Combine(_folder.Path, $"m{at}"), ServerProcess.FreeUrl(),
            [
                $"--name=m{at}", $"--listen-peer-urls={peerUrls[at]}", $"--initial-advertise-peer-urls={peerUrls[at]}",
                $"--initial-cluster={cluster}", $"--backup-folder={Backups.Folder}", "--backup-interval=300ms",
                .. program == ServerProcess.RaftKv ? _newFlags : [],
            ])));
        await Until.True(() => BackupReport.Examine(Backups).Ranges.Count > 0, "the first backup is saved");
    }
}
