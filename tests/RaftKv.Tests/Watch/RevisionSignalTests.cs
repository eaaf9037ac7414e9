using RaftKv.Machine;

namespace RaftKv.Tests.Watch;

/// <summary>Waiting for the store to reach a revision.</summary>
public sealed class RevisionSignalTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void Waiting_for_a_reached_revision_completes_immediately()
    {
        RevisionSignal signal = new();
        signal.Publish(5);

        Assert.True(signal.WaitForRevisionAsync(5, Cancel).IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_waiter_completes_only_when_its_revision_is_reached()
    {
        RevisionSignal signal = new();
        Task<Exception?> seven = signal.WaitForRevisionAsync(7, Cancel);
        Task<Exception?> six = signal.WaitForRevisionAsync(6, Cancel);

        signal.Publish(6);
        Assert.Null(await six);
        Assert.False(seven.IsCompleted);

        signal.Publish(9);
        Assert.Null(await seven);
    }

    [Fact]
    public async Task Closing_completes_current_and_future_waits_with_the_reason()
    {
        RevisionSignal signal = new();
        Task<Exception?> waiting = signal.WaitForRevisionAsync(7, Cancel);
        ObjectDisposedException reason = new("the store");

        signal.Close(reason);

        Assert.Same(reason, await waiting);
        Assert.Same(reason, await signal.WaitForRevisionAsync(1, Cancel));
    }

    [Fact]
    public async Task A_cancelled_waiter_leaves_the_others_waiting()
    {
        RevisionSignal signal = new();
        using CancellationTokenSource cancellation = new();
        Task cancelled = signal.WaitForRevisionAsync(7, cancellation.Token);
        Task waiting = signal.WaitForRevisionAsync(7, Cancel);

        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        signal.Publish(7);
        await waiting;
    }
}
