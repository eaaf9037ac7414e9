using System.Buffers.Binary;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RequestCompletionSource{T}"/>: pooled request objects.</summary>
public sealed class RequestCompletionSourceTests
{
    private const int Clients = 8;
    private const int RequestsEach = 2_000;

    private int _released;

    [Fact]
    public async Task A_result_can_be_taken_only_once()
    {
        RequestCompletionSource<int> awaited = new(() => _released++);
        ValueTask<int> first = awaited.Task;
        awaited.Succeed(1);
        Assert.Equal((1, 1), (await first, _released));
        ValueTask<int> second = awaited.Task;
        awaited.Succeed(2);

        await Assert.ThrowsAsync<InvalidOperationException>(async () => await first);

        Assert.Equal(2, await second);
    }

    [Fact]
    public async Task A_request_that_the_driver_may_still_refer_to_is_not_reused()
    {
        RequestCompletionSource<int> failed = new(() => _released++);
        ValueTask<int> failure = failed.Task;
        failed.Fail(new RaftKvException("No.", WriteOutcome.NotApplied));
        await Assert.ThrowsAsync<RaftKvException>(async () => await failure);

        using CancellationTokenSource source = new();
        RequestCompletionSource<int> cancelled = new(() => _released++);
        ValueTask<int> cancellation = cancelled.Task;
        cancelled.RegisterCancellation(source.Token);
        source.Cancel();
        await Assert.ThrowsAsync<TaskCanceledException>(async () => await cancellation);
        cancelled.Succeed(1);

        RequestCompletionSource<int> cancelledBefore = new(() => _released++);
        cancellation = cancelledBefore.Task;
        cancelledBefore.RegisterCancellation(source.Token);
        cancelledBefore.Succeed(1);
        await Assert.ThrowsAsync<TaskCanceledException>(async () => await cancellation);
        Assert.Equal(0, _released);
    }

    [Fact]
    public void Reading_the_result_early_blocks_until_it_is_available()
    {
        RequestCompletionSource<int> awaited = new(() => _released++);
        ValueTask<int> task = awaited.Task;
        Thread other = new(() => awaited.Succeed(7));
        other.Start();
        Assert.Equal(7, TakeAtOnce(task));
        other.Join();
    }

    /// <summary>Requests are cancelled at random moments while other threads complete them.</summary>
    [Long]
    [Fact]
    public async Task A_caller_never_gets_the_result_of_another_request()
    {
        using TemporaryFolder directory = new();
        RaftNodeOptions options = new() { DataDirectory = directory.Path };
        await using RaftNode node = await RaftNode.StartAsync(options, new Echo(), TestContext.Current.CancellationToken);
        await node.WaitForLeaderAsync(TestContext.Current.CancellationToken);
        int[] responded = await Task.WhenAll(Enumerable.Range(0, Clients).Select(client => Task.Run(() => QueryAsync(node, client))));
        Assert.All(responded, count => Assert.InRange(count, 1, RequestsEach));
    }

#pragma warning disable CA2012 // The test deliberately reads a value task before it has completed.
    private static int TakeAtOnce(ValueTask<int> task) => task.GetAwaiter().GetResult();
#pragma warning restore CA2012

    private static async Task<int> QueryAsync(RaftNode node, int client)
    {
        int responded = 0;
        byte[] command = new byte[sizeof(long)];
        for (int request = 0; request < RequestsEach; request++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(command, ((long)client << 32) + request);
            using CancellationTokenSource source = new();
            try
            {
                ValueTask<CommandResult> requested = node.ProposeAsync(command, source.Token);
                ValueTask fresh = node.ReadBarrierAsync(request % 2 == 0 ? source.Token : default);
                if (request % 3 == 0)
                    source.Cancel();
                await fresh;
                Assert.Equal(command, (await requested).Payload.ToArray());
                responded++;
            }
            catch (OperationCanceledException)
            {
                // Expected. The next request must not reuse this request's object.
            }
        }
        return responded;
    }

    /// <summary>Returns each command as its result.</summary>
    private sealed class Echo : IStateMachine
    {
        public LogPosition Applied { get; private set; }

        public LogPosition Durable => default;

        public bool CheckpointDue => false;

        public bool KeepsCommands => false;

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
        {
            for (int i = 0; i < commands.Length; i++)
                results.Set(i, commands[i].Payload.ToArray());
            Applied = commands[^1].Position;
        }

        public void Checkpoint()
        {
            // Nothing is kept.
        }
    }
}
