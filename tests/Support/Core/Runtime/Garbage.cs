namespace RaftKv.Tests.Support;

/// <summary>Checks that nothing refers to an object anymore.</summary>
internal static class Garbage
{
    // The deadline is shorter than the time for which a queue keeps an idle dispatcher. Collections are paced, because they stop other tests.
    public static async Task UntilCollectedAsync(WeakReference reference, string what)
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        for (int attempt = 0; reference.IsAlive; attempt++)
        {
            Assert.True(attempt < 600, $"Something still refers to {what}.");
            await timer.WaitForNextTickAsync();
            GC.Collect();
        }
    }
}
