using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Tests.Support;

namespace RaftKv.Client.Tests;

/// <summary>Reads that share requests, and what one of them must not do to the others.</summary>
public sealed class SharedReadTests
{
    private const int Readers = 100;

    private static readonly string[] Keys = [.. Enumerable.Range(0, Readers).Select(static reader => $"key {reader}")];

    private TaskCompletionSource _responses = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task Reads_that_arrive_while_others_are_in_flight_are_batched()
    {
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(RespondLaterAsync);
        await using RaftKvClient client = TestClient.Connect(server.Address, new ManualTime());
        Task<KeyValue?>[] reads = ReadAll(client);
        _responses.SetResult();
        Assert.Equal(Keys, (await Task.WhenAll(reads)).Select(static pair => pair!.ValueText));
        Assert.Equal(Keys.Order(), server.Requests.SelectMany(static keys => keys).Order());
        Assert.InRange(server.Requests.Count, ReadBatcher.InFlightRequestsMax + 1, Readers / 4);

        server.Requests.Clear();
        foreach (string key in Keys)
            await client.GetAsync(key);
        Assert.Equal(Keys, server.Requests.Select(static keys => Assert.Single(keys)));
    }

    [Theory]
    [InlineData(StatusCode.PermissionDenied, "etcdserver: permission denied", RaftKvError.AccessDenied)]
    [InlineData(StatusCode.ResourceExhausted, "trying to send message larger than max", RaftKvError.AnswerTooLarge)]
    public async Task An_error_for_one_read_does_not_fail_the_other_reads_of_its_batch(StatusCode code, string reason, RaftKvError error)
    {
        string wrong = Keys[^1];
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(async keys =>
        {
            await _responses.Task;
            return keys.Contains(wrong) ? new Status(code, reason) : Status.DefaultSuccess;
        });
        await using RaftKvClient client = TestClient.Connect(server.Address);
        Task<KeyValue?>[] reads = ReadAll(client);
        _responses.SetResult();
        Assert.Equal(Keys[..^1], (await Task.WhenAll(reads[..^1])).Select(static pair => pair!.ValueText));
        Assert.Equal(error, (await Assert.ThrowsAsync<RaftKvException>(() => reads[^1])).Error);
    }

    [Fact]
    public async Task Read_batches_shrink_to_fit_the_operation_limit_of_the_server()
    {
        const int OperationsMax = 10;
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(async keys =>
        {
            await _responses.Task;
            return keys.Length > OperationsMax
                ? new Status(StatusCode.InvalidArgument, "etcdserver: too many operations in txn request")
                : Status.DefaultSuccess;
        });
        await using RaftKvClient client = TestClient.Connect(server.Address, new ManualTime());
        for (int round = 0; round < 10; round++)
        {
            server.Requests.Clear();
            _responses = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Task<KeyValue?>[] reads = ReadAll(client);
            _responses.SetResult();
            Assert.Equal(Keys, (await Task.WhenAll(reads)).Select(static pair => pair!.ValueText));
        }
        Assert.InRange(server.Requests.Max(static keys => keys.Length), 2, OperationsMax);
    }

    [Fact]
    public async Task Cancelling_one_read_does_not_cancel_the_other_reads_of_its_batch()
    {
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(RespondLaterAsync);
        await using RaftKvClient client = TestClient.Connect(server.Address, new ManualTime());
        using CancellationTokenSource enough = new();
        Task<KeyValue?> alone = client.GetAsync("alone", cancellationToken: enough.Token).AsTask();
        Task<KeyValue?>[] reads = ReadAll(client);
        Task<KeyValue?> together = client.GetAsync("together", cancellationToken: enough.Token).AsTask();
        await enough.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => alone);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => together);
        _responses.SetResult();
        Assert.Equal(Keys, (await Task.WhenAll(reads)).Select(static pair => pair!.ValueText));
    }

    [Fact]
    public async Task Stalled_requests_do_not_block_other_reads()
    {
        await using ScriptedKeys server = await ScriptedKeys.StartAsync(
            keys => keys.Contains("stuck") ? RespondLaterAsync(keys) : Task.FromResult(Status.DefaultSuccess));
        ManualTime time = new();
        await using RaftKvClient client = TestClient.Connect(server.Address, time);
        Task<KeyValue?>[] stuck = [.. Enumerable.Range(0, ReadBatcher.InFlightRequestsMax).Select(_ => client.GetAsync("stuck").AsTask())];
        Task<KeyValue?> first = client.GetAsync("first").AsTask();

        time.Advance(TimeSpan.FromSeconds(1));
        await Task.WhenAll(first, client.GetAsync("next").AsTask()).WaitAsync(Until.WaitLimit);

        Assert.DoesNotContain(stuck, static read => read.IsCompleted);
        _responses.SetResult();
        await Task.WhenAll(stuck);
    }

    private static Task<KeyValue?>[] ReadAll(RaftKvClient client) => [.. Keys.Select(key => client.GetAsync(key).AsTask())];

    private async Task<Status> RespondLaterAsync(string[] keys)
    {
        await _responses.Task;
        return Status.DefaultSuccess;
    }
}
