namespace RaftKv.Cli.Tests.Backups;

/// <summary>Source: docs/internals/members.md, "Origins".</summary>
public sealed class MistakenRestoreTests
{
    [Long]
    [Fact]
    public async Task A_server_that_was_restored_from_another_snapshot_than_its_leader_is_refused()
    {
        using TemporaryFolder folder = new();
        Seat lost = new(folder.Path, "lost");
        string[] snapshots = [Path.Combine(folder.Path, "older.db"), Path.Combine(folder.Path, "newer.db")];
        await using (await ServerRun.Here(lost.Flags()).ServesAsync())
        {
            foreach (string snapshot in snapshots)
            {
                await lost.PutAsync("key");
                await Tool.SucceedAsync("snapshot", "save", snapshot, $"--endpoints={lost.ClientUrl}");
            }
        }
        Seat[] seats = [new(folder.Path, "a"), new(folder.Path, "b"), new(folder.Path, "c")];
        foreach (Seat seat in seats)
        {
            await Tool.SucceedAsync(
                "snapshot", "restore", snapshots[seat == seats[2] ? 1 : 0], $"--data-dir={seat.DataDirectory}", $"--name={seat.Name}",
                $"--initial-cluster={Seat.Cluster(seats)}", $"--initial-advertise-peer-urls={seat.PeerUrl}");
        }
        await using ServerRun first = ServerRun.Here(seats[0].Flags(seats));
        await using ServerRun second = await ServerRun.Here(seats[1].Flags(seats)).ServesAsync();

        await using ServerRun third = ServerRun.Here(seats[2].Flags(seats));

        Assert.NotEqual(0, await third.Ended.WaitAsync(Until.WaitLimit, TimeProvider.System));
        Assert.Contains("began from a server's snapshot restored with revision", third.Log, StringComparison.Ordinal);
        await seats[1].PutAsync("later");
    }
}
