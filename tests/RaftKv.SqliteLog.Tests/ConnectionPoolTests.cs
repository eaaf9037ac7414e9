using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.SqliteLog.Tests.Support;

namespace RaftKv.SqliteLog.Tests;

/// <summary>Source: <see cref="IMachineReceiver.Install"/>, for a state machine in SQLite.</summary>
public sealed class ConnectionPoolTests
{
    [Fact]
    public async Task A_member_whose_pool_keeps_the_replaced_file_open_stops_and_has_all_rows_once_it_is_corrected()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows refuses to replace an open database.");
        using TemporaryFolder folder = new();
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(2);
        RaftNodeOptions Options(int member) => new()
        {
            DataDirectory = Path.Combine(folder.Path, $"{member}"),
            NodeId = new NodeId(member),
            Listen = addresses[member - 1],
            Members = member == 1 ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = addresses[0] } : [],
            JoinThrough = member == 1 ? null : addresses[0],
            TickInterval = TimeSpan.FromMilliseconds(20),
            RequestTimeout = Until.WaitLimit,
        };
        LogPosition[] rows = [.. Enumerable.Range(1, 414).Select(static index => new LogPosition(new Term(1), new LogIndex(index)))];
        ClusterRecovery.Found(Options(1), directory => new SqliteMachine(directory.Path).Insert(rows));
        await using RaftNode sender = await RaftNode.StartAsync(Options(1), directory => new SqliteMachine(directory.Path));

        SqliteMachine? machine = null;
        await using (RaftNode faulty = await RaftNode.StartAsync(Options(2), directory => machine = new SqliteMachine(directory.Path)))
        {
            await Until.True(() => faulty.Status is { StopReason: not null } or { IsReady: true }, "the joiner stops or serves");
            Assert.False(faulty.Status.IsReady, $"The member is ready with {machine!.Rows} rows.");
            Assert.Contains($"from member 1 with the position {rows[^1]}", faulty.Status.StopReason!.Message, StringComparison.Ordinal);
            Assert.Contains($"Applied = {LogPosition.Zero}", faulty.Status.StopReason.Message, StringComparison.Ordinal);
        }

        // As the end of the process would.
        machine!.ClearPool();
        await sender.ProposeAsync(new byte[1]);
        await using RaftNode corrected =
            await RaftNode.StartAsync(Options(2), directory => machine = new SqliteMachine(directory.Path) { ClearsPool = true });
        await Until.True(() => corrected.Status.IsReady, "the joiner serves");
        await corrected.ReadBarrierAsync();
        Assert.Equal(415, machine.Rows);
    }
}
