using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="FollowerApplyBatcher"/>: a follower applies in batches only while nobody could notice.</summary>
public sealed class FollowerApplyBatcherTests : IApplyHints, IDisposable
{
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly ManualTime _time = new();
    private readonly FollowerApplyBatcher _delay;
    private bool _wasRead;
    private int _waiting;
    private int _batches;

    public FollowerApplyBatcherTests() => _delay = new FollowerApplyBatcher(_time, this, Begin);

    [Theory]
    [InlineData(1, 6)]
    [InlineData(2, 11)]
    [InlineData(5, 101)]
    public void Entries_are_batched_only_if_they_arrive_in_quick_succession(int milliseconds, int batches)
    {
        Stream(101, milliseconds * Millisecond);
        Assert.Equal((batches, 0), (_batches, _waiting));
    }

    [Fact]
    public void The_last_entries_are_applied_by_the_timer()
    {
        Stream(4, Millisecond);
        Assert.Equal(3, _waiting);
        _time.Advance(FollowerApplyBatcher.DelayMax - (3 * Millisecond));
        Assert.Equal(0, _waiting);
    }

    [Fact]
    public void A_request_ends_the_delay_without_a_new_entry()
    {
        Stream(4, Millisecond);
        Assert.True(_delay.TryClaimDueBatch(isNeededNow: true));
        _time.Advance(FollowerApplyBatcher.DelayMax);
        Assert.Equal(1, _batches);
    }

    [Fact]
    public void A_read_suspends_the_apply_delay_for_the_quiet_time()
    {
        Stream(4, Millisecond);
        _wasRead = true;
        for (TimeSpan since = default; since < FollowerApplyBatcher.NoDelayAfterReadPeriod; since += Millisecond)
        {
            Stream(1, Millisecond);
            Assert.Equal(0, _waiting);
        }
        Stream(1, Millisecond);
        Assert.Equal(1, _waiting);
    }

    [Fact]
    public void A_full_batch_does_not_wait()
    {
        Stream(2, Millisecond, FollowerApplyBatcher.BatchBytesMax / 2);
        Assert.Equal(1, _waiting);
        Stream(1, Millisecond, FollowerApplyBatcher.BatchBytesMax / 2);
        Assert.Equal(0, _waiting);
    }

    [Fact]
    public void Entries_are_never_delayed_for_a_state_machine_without_hints()
    {
        using FollowerApplyBatcher delay = new(_time, applyHints: null, Begin);
        for (int entry = 1; entry <= 10; entry++)
        {
            delay.OnQueued(100, wasQueueIdle: true);
            Assert.True(delay.TryClaimDueBatch(isNeededNow: false));
        }
    }

    bool IApplyHints.TakeObserved() => Interlocked.Exchange(ref _wasRead, false);

    bool IApplyHints.IsQuick(ReadOnlyMemory<byte> command) => false;

    public void Dispose() => _delay.Dispose();

    private void Begin() => (_waiting, _batches) = (0, _batches + 1);

    private void Stream(int entries, TimeSpan pause, int bytes = 100)
    {
        for (int entry = 0; entry < entries; entry++)
        {
            _delay.OnQueued(bytes, wasQueueIdle: _waiting++ == 0);
            if (_delay.TryClaimDueBatch(isNeededNow: false))
                Begin();
            _time.Advance(pause);
        }
    }
}
