namespace RaftKv.Testing.Tests;

/// <summary>The tests' manual clock treats a timer's period as the system's clock does.</summary>
public sealed class ManualTimeTests
{
    [Theory]
    [InlineData(Timeout.Infinite, new[] { 2 })]
    [InlineData(0, new[] { 2 })]
    [InlineData(3, new[] { 2, 5, 8, 100, 103 })]
    public void A_timer_repeats_with_its_period_until_it_is_disposed_of(int periodMillis, int[] expectedMillis)
    {
        ManualTime time = new();
        List<int> firedMillis = [];

        using (time.CreateTimer(
            _ => firedMillis.Add(time.Now.Milliseconds), null, TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(periodMillis)))
        {
            foreach (int millis in Enumerable.Range(1, 9).Concat(Enumerable.Range(100, 5)))
                time.Now = TimeSpan.FromMilliseconds(millis);
        }
        time.Advance(TimeSpan.FromMilliseconds(100));

        Assert.Equal(expectedMillis, firedMillis);
    }
}
