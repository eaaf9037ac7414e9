namespace RaftKv.Node.Tests.Runtime;

public sealed class LogRateLimiterTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    private readonly ManualTime _time = new();

    [Theory]
    [InlineData(false, new[] { 0, 10, 45, 55 })]
    [InlineData(true, new[] { 10, 45, 55 })]
    public void A_message_is_allowed_one_interval_after_the_last_allowed_one(bool isDelayed, int[] expectedSeconds)
    {
        LogRateLimiter limiter = isDelayed ? LogRateLimiter.CreateDelayed(Interval, _time) : new(Interval);
        List<int> allowedSeconds = [];

        foreach (int seconds in (int[])[0, 0, 9, 10, 19, 45, 50, 55])
        {
            _time.Now = TimeSpan.FromSeconds(seconds);
            if (limiter.TryAcquire(_time))
                allowedSeconds.Add(seconds);
        }

        Assert.Equal(expectedSeconds, allowedSeconds);
    }

    [Fact]
    public void A_caller_is_refused_if_another_overtakes_it()
    {
        LogRateLimiter limiter = new(Interval);

        Assert.False(limiter.TryAcquire(new InterruptingClock(() => Assert.True(limiter.TryAcquire(_time)))));
    }

    private sealed class InterruptingClock(Action interrupt) : TimeProvider
    {
        public override long GetTimestamp()
        {
            interrupt();
            return 0;
        }
    }
}
