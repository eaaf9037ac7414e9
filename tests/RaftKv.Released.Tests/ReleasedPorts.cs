namespace RaftKv.Released.Tests;

/// <summary>
/// Released clusters have their addresses in their logs, so two runs of these tests on one machine must take turns: their members would take each
/// other for their own.
/// </summary>
internal static class ReleasedPorts
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    public static async Task<IDisposable> TakeAsync()
    {
        string path = Path.Combine(Path.GetTempPath(), "raftkv-released.lock");
        using CancellationTokenSource deadline = new(Patience);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (true)
        {
            try
            {
                // For reading: another user may have made it.
                return new FileStream(path, File.Exists(path) ? FileMode.Open : FileMode.OpenOrCreate, FileAccess.Read, FileShare.None);
            }
            catch (IOException) when (!deadline.IsCancellationRequested)
            {
                await timer.WaitForNextTickAsync();
            }
        }
    }
}
