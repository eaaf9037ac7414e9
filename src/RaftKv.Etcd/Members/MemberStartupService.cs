using Grpc.Core;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Users;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Etcd.Members;

/// <summary>Publishes this member's name and client URLs to the cluster at startup. Serving waits up to 2 s for the publication.</summary>
internal sealed class MemberStartupService(
    KeyValueStore store, EtcdMemberRegistry members, AuthStore authStore, IOptions<EtcdApiOptions> options, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan PublishWaitMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan DiskPollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetryDelayMin = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromMilliseconds(500);

    private readonly TaskCompletionSource _servingStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when calls are served; is canceled when the member stops before that.</summary>
    public Task ServingStarted => _servingStarted.Task;

    /// <summary>
    /// Whether calls must wait for <see cref="ServingStarted"/>. Without <c>WaitsForCluster</c> calls never wait, because the ports open only after
    /// startup.
    /// </summary>
    public bool MustCallsWaitForStartup => options.Value.WaitsForCluster && !ServingStarted.IsCompletedSuccessfully;

    /// <summary>
    /// Whether to accept gRPC connections. gRPC clients send calls to any member that does, so a member accepts them only once it can serve. The
    /// exception is a sole voter with a full disk, whose clients have no other member and need to learn the cause.
    /// </summary>
    public bool AcceptsGrpc => !MustCallsWaitForStartup
        || (store.IsLogFull && store.Members.List().All(member => member.NodeId == store.Status.NodeId || member.Kind != Node.MemberKind.Voter));

    /// <summary>Waits until <see cref="AcceptsGrpc"/> is true.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the member has stopped.</exception>
    public Task WaitUntilGrpcIsAcceptedAsync(CancellationToken cancellationToken) => WaitUntilAsync(() => AcceptsGrpc, cancellationToken);

    /// <summary>Waits until calls are served.</summary>
    /// <exception cref="RpcException">The disk is full, so the wait would not end without an operator.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled, or the member has stopped.</exception>
    public async Task WaitUntilServingAsync(CancellationToken cancellationToken)
    {
        await WaitUntilAsync(() => !MustCallsWaitForStartup || store.IsLogFull, cancellationToken).ConfigureAwait(false);
        if (MustCallsWaitForStartup)
            throw new RpcException(new Status(StatusCode.ResourceExhausted, WriteStatusMessages.LogFullAtStart));
    }

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
        if (!options.Value.WaitsForCluster)
            await Task.WhenAny(ServingStarted).WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Cancels <see cref="ServingStarted"/> when the server stops, which releases the waiting calls.</summary>
    public void CancelCallsAwaitingStartup() => _servingStarted.TrySetCanceled();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        try
        {
            // Until it has caught up, a new member does not know whether authentication is enabled.
            if (options.Value.WaitsForCluster && !await RetryAsync(CatchUpAsync, stoppingToken).ConfigureAwait(false))
                return;
            Task publishTask = RetryAsync(PublishNameAndUrlsAsync, stoppingToken);
            // After the timeout, publishing continues in the background. It may need members that have not started yet.
            await publishTask.WaitAsync(PublishWaitMax, time, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _servingStarted.TrySetResult();
            await publishTask.ConfigureAwait(false);
        }
        finally
        {
            CancelCallsAwaitingStartup();
        }
    }

    private async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (!condition())
            await Task.WhenAny(ServingStarted, Task.Delay(DiskPollInterval, time, cancellationToken)).Unwrap().ConfigureAwait(false);
    }

    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        await store.WaitForLeaderAsync(cancellationToken).ConfigureAwait(false);
        // Each call waits for the expiry of its own keys, so a mass expiry does not delay the start.
        await store.ReadBarrierForKeysAsync(0, static _ => [], cancellationToken).ConfigureAwait(false);
    }

    private async Task PublishNameAndUrlsAsync(CancellationToken cancellationToken)
    {
        await members.PublishLocalMemberAsync(cancellationToken).ConfigureAwait(false);
        await authStore.EnsureTokenSigningSecretAsync(cancellationToken).ConfigureAwait(false);
    }

    // Retries a step, because a new cluster accepts records only shortly after its first election. Returns false if the member has stopped.
    private async Task<bool> RetryAsync(Func<CancellationToken, Task> step, CancellationToken stoppingToken)
    {
        for (Backoff backoff = new(RetryDelayMin, RetryDelayMax); !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                await step(stoppingToken).ConfigureAwait(false);
                return true;
            }
            catch (RaftKvException e) when (e.Error is not (RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed))
            {
                await Task.Delay(backoff.NextDelay(), time, stoppingToken).ConfigureAwait(false);
            }
            catch (Exception e) when (e is RaftKvException or ObjectDisposedException)
            {
                break;
            }
        }
        return false;
    }
}
