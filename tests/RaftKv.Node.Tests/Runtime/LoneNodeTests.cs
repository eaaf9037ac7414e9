using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RaftNode"/> with nothing but a directory.</summary>
public sealed class LoneNodeTests : IDisposable
{
    private static readonly TimeSpan RequestTime = Until.WaitLimit;

    private readonly TemporaryFolder _directory = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_sole_member_elects_itself_and_applies_commands()
    {
        ListMachine machine = new();
        await using RaftNode node = await RaftNode.StartAsync(Options(), machine, Token);
        CommandResult result = await node.ProposeAsync(new byte[] { 1, 2, 3 }, Token);
        Assert.Equal(1, BitConverter.ToInt64(result.Payload.Span));
        Assert.Equal(new byte[] { 1, 2, 3 }, Assert.Single(machine.Commands));
        await node.ReadBarrierAsync(Token);
        Assert.Equal(new NodeId(1), await node.WaitForLeaderAsync(Token));
        Assert.Null(node.ListenEndPoint);
    }

    [Fact]
    public async Task A_leadership_transfer_fails_immediately_without_another_member()
    {
        await using RaftNode node = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
        await node.ProposeAsync(new byte[] { 1 }, Token);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => node.TransferLeadershipAsync(cancellationToken: Token));
        Assert.Equal((RaftKvError.InvalidTarget, "No other member can be the leader."), (refused.Error, refused.Message));
    }

    [Fact]
    public async Task Acknowledged_writes_survive_a_restart_with_a_state_machine_in_memory_or_on_disk()
    {
        await using (RaftNode node = await RaftNode.StartAsync(Options(), store => new ListMachine(store, 64), Token))
        {
            IEnumerable<Task> writes = Enumerable.Range(0, 500).Select(n => node.ProposeAsync(BitConverter.GetBytes(n), Token).AsTask());
            await Task.WhenAll(writes);
        }
        ListMachine fromDisk = null!;
        await using (RaftNode node = await RaftNode.StartAsync(Options(), store => fromDisk = new ListMachine(store, 64), Token))
        {
            Assert.NotEqual(LogPosition.Zero, fromDisk.Durable);
            await node.ReadBarrierAsync(Token);
            Assert.Equal(500, fromDisk.Commands.Length);
        }
        ListMachine fromLog = new();
        await using (RaftNode node = await RaftNode.StartAsync(Options(), fromLog, Token))
        {
            await node.ReadBarrierAsync(Token);
            Assert.Equal(fromDisk.Commands, fromLog.Commands);
        }
    }

    [Long]
    [Fact]
    public async Task Pooled_requests_and_buffers_never_mix_up_results_even_with_cancellations()
    {
        ListMachine machine = new();
        await using RaftNode node = await RaftNode.StartAsync(Options(), machine, Token);
        Task<List<(int Number, long Count)>>[] clients = [.. Enumerable.Range(0, 50).Select(client => Task.Run(() => ProposeAsync(client)))];
        byte[][] commands = [];
        foreach (Task<List<(int Number, long Count)>> client in clients)
        {
            List<(int Number, long Count)> responses = await client;
            commands = machine.Commands;
            Assert.All(responses, response => Assert.Equal(response.Number, BitConverter.ToInt32(commands[response.Count - 1])));
        }
        Assert.Equal(commands.Length, commands.Select(command => BitConverter.ToInt32(command)).Distinct().Count());

        async Task<List<(int Number, long Count)>> ProposeAsync(int client)
        {
            List<(int Number, long Count)> responses = [];
            for (int i = 0; i < 500; i++)
            {
                int number = client * 1000 + i;
                using CancellationTokenSource impatience = new();
                ValueTask<CommandResult> write = node.ProposeAsync(BitConverter.GetBytes(number), i % 10 == 0 ? impatience.Token : default);
                if (i % 10 == 0)
                    _ = impatience.CancelAsync();
                try
                {
                    responses.Add((number, BitConverter.ToInt64((await write).Payload.Span)));
                }
                catch (OperationCanceledException)
                {
                    // Only the wait was cancelled. The write is still applied.
                }
            }
            return responses;
        }
    }

    [Fact]
    public async Task A_directory_in_use_is_rejected_with_a_clear_message()
    {
        await using RaftNode node = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(Options(), new ListMachine(), Token));
        Assert.Equal(RaftKvError.DirectoryLocked, thrown.Error);
        Assert.Equal($"The directory {_directory.Path} is in use by another running node.", thrown.Message);
    }

    [Theory]
    [InlineData(1, "other", "The directory {0} belongs to cluster raftkv, not to other. Correct the cluster's name, or use another directory.")]
    [InlineData(2, "raftkv", "The directory {0} belongs to node 1, not to node 2. Correct the node's ID, or use another directory.")]
    public async Task The_directory_of_another_node_or_cluster_is_refused_and_left_unchanged(long id, string cluster, string sentence)
    {
        await using (await RaftNode.StartAsync(Options(), new ListMachine(), Token))
        {
        }
        RaftNodeOptions wrong = new() { DataDirectory = _directory.Path, NodeId = new NodeId(id), ClusterId = cluster };
        bool opened = false;
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(
            wrong,
            _ =>
            {
                opened = true;
                return new ListMachine();
            },
            Token));
        Assert.Equal(RaftKvError.WrongDirectory, thrown.Error);
        Assert.Equal(string.Format(null, sentence, _directory.Path), thrown.Message);
        Assert.False(opened);
        await using RaftNode rightful = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
    }

    [Fact]
    public async Task A_port_in_use_fails_the_start_before_the_directory_is_claimed()
    {
        using Socket taken = Loopback.Bind();
        taken.Listen();
        RaftNodeOptions options = new() { DataDirectory = _directory.Path, Listen = Loopback.AddressOf(taken) };
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(options, new ListMachine(), Token));
        Assert.Equal(RaftKvError.AddressUnavailable, thrown.Error);
        Assert.Equal($"The node cannot listen on {options.Listen}: it is in use.", thrown.Message);
        Assert.False(File.Exists(Path.Combine(_directory.Path, "identity")));
    }

    [Fact]
    public async Task A_damaged_identity_is_refused_with_file_and_offset()
    {
        await using (await RaftNode.StartAsync(Options(), new ListMachine(), Token))
        {
        }
        string file = Path.Combine(_directory.Path, "identity");
        byte[] bytes = await File.ReadAllBytesAsync(file, Token);
        bytes[9] ^= 1;
        await File.WriteAllBytesAsync(file, bytes, Token);
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(Options(), new ListMachine(), Token));
        Assert.Equal(RaftKvError.Storage, thrown.Error);
        Assert.Equal(file, Assert.IsType<StorageCorruptException>(thrown.InnerException).File);
    }

    [Fact]
    public async Task A_command_over_the_limit_is_refused_and_the_next_one_works()
    {
        RaftNodeOptions options = new() { DataDirectory = _directory.Path, RequestTimeout = RequestTime, PayloadBytesMax = 100 };
        await using RaftNode node = await RaftNode.StartAsync(options, new ListMachine(), Token);
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => node.ProposeAsync(new byte[101], Token).AsTask());
        Assert.Equal((RaftKvError.TooLarge, WriteOutcome.NotApplied), (thrown.Error, thrown.Outcome));
        await node.ProposeAsync(new byte[100], Token);
    }

    [Fact]
    public async Task An_overloaded_node_rejects_writes_as_busy_and_then_recovers()
    {
        RaftNodeOptions options = new() { DataDirectory = _directory.Path, RequestTimeout = RequestTime, PendingProposalsMax = 10 };
        using Gate applies = new();
        await using RaftNode node = await RaftNode.StartAsync(options, new GatedMachine(applies), Token);
        await node.WaitForLeaderAsync(Token);
        Task<CommandResult>[] writes = [.. Enumerable.Range(0, 2000).Select(_ => node.ProposeAsync(new byte[1], Token).AsTask())];
        applies.Open();
        await Until.True(() => writes.All(write => write.IsCompleted), "all are answered");
        Task<CommandResult>[] refused = [.. writes.Where(write => write.IsFaulted)];
        Assert.Equal(writes.Length - options.PendingProposalsMax, refused.Length);
        Assert.All(refused, write =>
        {
            RaftKvException thrown = Assert.IsType<RaftKvException>(write.Exception!.InnerException);
            Assert.Equal((RaftKvError.Busy, WriteOutcome.NotApplied), (thrown.Error, thrown.Outcome));
        });
        await node.ProposeAsync(new byte[1], Token);
    }

    [Fact]
    public async Task A_state_machine_exception_faults_the_node_and_the_error_names_the_entry()
    {
        ListMachine machine = new() { ThrowOn = command => command.Payload.Span[0] == 13 };
        // With such long ticks, a slow disk does not cause a new election.
        RaftNodeOptions options = new() { DataDirectory = _directory.Path, RequestTimeout = RequestTime, TickInterval = TimeSpan.FromSeconds(10) };
        await using RaftNode node = await RaftNode.StartAsync(options, machine, Token);
        await node.ProposeAsync(new byte[] { 1 }, Token);
        RaftKvException thrown = await Assert.ThrowsAsync<RaftKvException>(() => node.ProposeAsync(new byte[] { 13 }, Token).AsTask());
        Assert.Equal((RaftKvError.Faulted, WriteOutcome.Unknown), (thrown.Error, thrown.Outcome));
        Assert.Matches(@"^The state machine failed to apply entry 1/\d+: The ledger does not balance\.$", thrown.Message);
        RaftKvException? reason = await node.Stopped.WaitAsync(Until.WaitLimit, Token);
        Assert.Equal(thrown.Message, reason!.Message);
        RaftKvException later = await Assert.ThrowsAsync<RaftKvException>(() => node.ProposeAsync(new byte[] { 1 }, Token).AsTask());
        Assert.Equal(WriteOutcome.NotApplied, later.Outcome);
    }

    [Fact]
    public async Task A_stopped_node_rejects_requests_as_stopped()
    {
        RaftNode node = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
        await node.DisposeAsync();
        await node.DisposeAsync();
        Assert.Null(await node.Stopped);
        RaftKvException write = await Assert.ThrowsAsync<RaftKvException>(() => node.ProposeAsync(new byte[1], Token).AsTask());
        RaftKvException read = await Assert.ThrowsAsync<RaftKvException>(() => node.ReadBarrierAsync(Token).AsTask());
        Assert.Equal((RaftKvError.Stopped, RaftKvError.Stopped), (write.Error, read.Error));
        Assert.Equal(WriteOutcome.NotApplied, write.Outcome);
    }

    [Fact]
    public async Task The_directory_stays_locked_until_the_machine_is_closed()
    {
        RaftNode node = await RaftNode.StartAsync(Options(), store => new ListMachine(store), Token);
        Task<RaftKvException?> stopped = node.Stopped;
        RaftKvException? refused = null;
        int closed = 0;
        await node.StopAsync(CloseAsync);
        Assert.Equal(RaftKvError.DirectoryLocked, refused!.Error);
        Assert.Null(await stopped);
        await using RaftNode next = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
        await node.StopAsync(CloseAsync);
        Assert.Equal(2, closed);

        async ValueTask CloseAsync()
        {
            Assert.Equal(closed++ > 0, stopped.IsCompleted);
            refused = await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(Options(), new ListMachine(), Token));
        }
    }

    [Fact]
    public async Task Cancelling_a_wait_does_not_affect_later_writes()
    {
        await using RaftNode node = await RaftNode.StartAsync(Options(), new ListMachine(), Token);
        using CancellationTokenSource giveUp = new();
        Task<CommandResult> write = node.ProposeAsync(new byte[1], giveUp.Token).AsTask();
        await giveUp.CancelAsync();
        try
        {
            await write;
        }
        catch (OperationCanceledException)
        {
            // Either is fine: the result was faster, or the wait ended.
        }
        await node.ProposeAsync(new byte[1], Token);
    }

    public void Dispose() => _directory.Dispose();

    private RaftNodeOptions Options() => new() { DataDirectory = _directory.Path, RequestTimeout = RequestTime };
}
