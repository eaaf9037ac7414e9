namespace RaftKv.Tests.Support;

/// <summary>Waits for conditions of threads that the test does not own, with a deadline that only a bug reaches.</summary>
internal static class Until
{
    /// <summary>The limit of any wait in a test. It is far longer than any pause on a busy machine.</summary>
    public static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    public static Task True(Func<bool> condition, string what) => True(() => Task.FromResult(condition()), what);

    public static async Task True(Func<Task<bool>> condition, string what)
    {
        using CancellationTokenSource deadline = new(WaitLimit);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(5), TimeProvider.System);
        while (!await condition())
        {
            // The condition is checked once more after the deadline, because this thread may have been paused until then.
            Assert.False(deadline.IsCancellationRequested, $"Waited {WaitLimit} in vain until {what}.");
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
