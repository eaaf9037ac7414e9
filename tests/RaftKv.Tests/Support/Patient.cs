using RaftKv.Coordination;

namespace RaftKv.Tests.Support;

/// <summary>Makes a request again that failed as it may during a fail-over, with a deadline that only a bug reaches.</summary>
internal static class Patient
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);

    /// <param name="request">Bears being made again after it was left unknown whether it happened.</param>
    /// <param name="isRepaired">Whether the member that is asked may be mended meanwhile, and says so.</param>
    public static async Task<T> QueryAsync<T>(Func<ValueTask<T>> request, bool isRepaired = false)
    {
        using CancellationTokenSource deadline = new(WaitLimit);
        using PeriodicTimer pause = new(TimeSpan.FromMilliseconds(5), TimeProvider.System);
        while (true)
        {
            try
            {
                return await request();
            }
            catch (RaftKvException failure) when (IsPassing(failure.Error, isRepaired) && !deadline.IsCancellationRequested)
            {
                await pause.WaitForNextTickAsync(TestContext.Current.CancellationToken);
            }
        }
    }

    private static bool IsPassing(RaftKvError error, bool isRepaired) =>
        error is RaftKvError.Timeout or RaftKvError.NoLeader or RaftKvError.Busy || (isRepaired && error == RaftKvError.Repairing);
}
