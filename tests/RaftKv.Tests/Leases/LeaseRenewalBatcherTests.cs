using RaftKv.Leases;

namespace RaftKv.Tests.Leases;

/// <summary>Which renewal of a shared lease a write waits for.</summary>
public sealed class LeaseRenewalBatcherTests
{
    private readonly ManualTime _time = new();
    private readonly List<TaskCompletionSource<bool>> _sent = [];
    private readonly LeaseRenewalBatcher _batcher;

    public LeaseRenewalBatcherTests() => _batcher = new LeaseRenewalBatcher(SendAsync, _time);

    [Fact]
    public async Task Writes_that_end_during_a_renewal_share_the_next_one()
    {
        Task<bool>[] writes = [_batcher.JoinNextAsync(7), _batcher.JoinNextAsync(7), _batcher.JoinNextAsync(7)];

        Assert.Single(_sent).SetResult(true);
        Assert.Equal([true, false, false], writes.Select(static write => write.IsCompleted));
        _sent[1].SetResult(false);

        Assert.Equal((false, false, 2), (await writes[1], await writes[2], _sent.Count));
    }

    [Fact]
    public async Task A_renewal_without_a_response_delays_the_next_one_by_at_most_10_ms()
    {
        (Task<bool> lost, Task<bool> next) = (_batcher.JoinNextAsync(7), _batcher.JoinNextAsync(7));

        _time.Advance(TimeSpan.FromMilliseconds(10));
        _sent[1].SetResult(true);

        Assert.Equal((false, true), (lost.IsCompleted, await next));
    }

    private Task<bool> SendAsync(long leaseId)
    {
        _sent.Add(new TaskCompletionSource<bool>());
        return _sent[^1].Task;
    }
}
