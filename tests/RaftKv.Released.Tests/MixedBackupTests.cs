using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>Servers of this build and of a release save to one folder while the leadership moves between them.</summary>
public sealed class MixedBackupTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<ServerProcess> _servers = [];

    private RestoreOptions Backups => new() { Folder = Path.Combine(_folder.Path, "backups") };

    [Fact, External, Slow]
    public async Task Both_builds_continue_one_backup_chain_and_can_restore_it()
    {
        string released = Requires.Release();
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
            ])));
        await Until.True(() => BackupReport.Examine(Backups).Ranges.Count > 0, "the first backup is saved");
    }
}
