using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Telemetry;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Telemetry;

namespace RaftKv.Client.Watching;

/// <summary>
/// The watches that share one stream. If the stream breaks, each watch resumes at another server from the next revision that it needs. Callers hold
/// the hub's lock.
/// </summary>
/// <param name="hubLock">The hub's lock.</param>
/// <param name="balancer">The endpoints.</param>
/// <param name="authenticator">The client's credentials.</param>
/// <param name="metrics">The client's metrics.</param>
/// <param name="log">The logger for resumed streams.</param>
/// <param name="moveToNewGroup">Moves a watch to a new group when the stream's token has expired.</param>
/// <param name="clientClosedToken">Canceled when the client is closed.</param>
[SuppressMessage("Design", "CA1001", Justification = "A source of tokens without a timer holds nothing.")]
internal sealed class SharedStreamWatchGroup(
    Lock hubLock, EndpointBalancer balancer, ClientAuthenticator authenticator, ClientMetrics metrics, ILogger log,
    Action<RemoteWatch> moveToNewGroup,
    CancellationToken clientClosedToken)
{
    private readonly HashSet<RemoteWatch> _watches = [];
    private readonly CancellationTokenSource _stopSource = new();
    private readonly WatchSilenceDetector _silenceDetector = new(balancer.RequestTimeout, balancer.TimeProvider);
    private readonly HistoryChangeDetector _historyDetector = new();
    private TaskCompletionSource _watchAdded = NewSignal();
    private ClientWatchStream? _stream;
    private Task? _runTask;

    /// <summary>Whether the group accepts no new watches, and ends with its last watch.</summary>
    public bool IsDraining { get; private set; }

    public bool HasEnded => _runTask is { IsCompleted: true };

    public void Add(RemoteWatch watch)
    {
        _watches.Add(watch);
        _stream?.CreateWatch(watch);
        _watchAdded.TrySetResult();
        using (AmbientContext.EnterEmpty())
            _runTask ??= Task.Run(RunAsync);
    }

    public void Remove(RemoteWatch watch)
    {
        _watches.Remove(watch);
        _stream?.CancelWatch(watch);
        EndIfDrained();
    }

    /// <summary>Resumes a watch whose consumer has caught up. If a new stream has started in the meantime, it already has the watch.</summary>
    public void Resume(RemoteWatch watch)
    {
        if (watch.IdOnCurrentStream == 0 && _watches.Contains(watch))
            _stream?.CreateWatch(watch);
    }

    /// <summary>Ends the group's watches and its stream.</summary>
    public Task CloseAsync(Exception reason)
    {
        IsDraining = true;
        EndAllWatches(reason);
        return _runTask ?? Task.CompletedTask;
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void EndIfDrained()
    {
        if (!IsDraining || _watches.Count > 0)
            return;
        // CancelAsync runs the callbacks on another thread, outside the lock.
        _ = _stopSource.CancelAsync();
        _watchAdded.TrySetResult();
    }

    private async Task RunAsync()
    {
        try
        {
            TraceSuppressor.Suppress();
            await RunStreamsUntilStoppedAsync().ConfigureAwait(false);
        }
        catch (Exception failure) when (!clientClosedToken.IsCancellationRequested)
        {
            // After an unexpected error, fail the watches instead of leaving them waiting forever. Later watches get a new group.
            lock (hubLock)
            {
                IsDraining = true;
                EndAllWatches(failure);
            }
        }
    }

    private async Task RunStreamsUntilStoppedAsync()
    {
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(clientClosedToken, _stopSource.Token);
        CancellationToken stopToken = linkedSource.Token;
        for (int failureCount = 0; !stopToken.IsCancellationRequested;)
        {
            await WaitUntilWatchAddedAsync().ConfigureAwait(false);
            if (_stopSource.IsCancellationRequested)
                return;
            EndpointConnection connection = balancer.NextConnection();
            ClientAuthenticator.AuthHeaders headers = authenticator.CurrentHeaders;
            long startedAt = balancer.TimeProvider.GetTimestamp();
            try
            {
                await connection.EnsureConnectedAsync(balancer.ProbeTimeout, stopToken).ConfigureAwait(false);
                await RunWithTimeoutAsync(
                    async token =>
                    {
                        headers = await authenticator.LogInIfNeededAsync(connection, needsLeader: true, token).ConfigureAwait(false);
                        await EndWatchesIfHistoryChangedAsync(connection, headers, token).ConfigureAwait(false);
                    },
                    stopToken).ConfigureAwait(false);
                await RunStreamAsync(connection, headers, () =>
                {
                    if (failureCount > 0)
                        ClientLog.WatchesGoOn(log, connection.Address, CountWatches());
                    failureCount = 0;
                    connection.RecordProgress(startedAt = balancer.TimeProvider.GetTimestamp());
                }, stopToken).ConfigureAwait(false);
            }
            catch (RpcException error) when (!stopToken.IsCancellationRequested)
            {
                await RecoverFromStreamErrorAsync(connection, headers, error, failureCount, startedAt, stopToken).ConfigureAwait(false);
            }
            catch (Exception e) when (!stopToken.IsCancellationRequested && e is IOException or HttpRequestException)
            {
                connection.StartBackoff(e.Message, startedAt);
            }
            catch (Exception e) when (stopToken.IsCancellationRequested && e is RpcException or OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
            failureCount++;
            TimeSpan retryDelay = balancer.RetryDelay(failureCount);
            await Task.Delay(retryDelay, balancer.TimeProvider, stopToken).ContinueWith(static _ => { }, TaskScheduler.Default).ConfigureAwait(false);
        }
    }

    // The calls that prepare a stream can reach a frozen member too.
    private async Task RunWithTimeoutAsync(Func<CancellationToken, Task> calls, CancellationToken stopToken)
    {
        using CancellationTokenSource timeout = new(balancer.RequestTimeout, balancer.TimeProvider);
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stopToken);
        try
        {
            await calls(cancellation.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!stopToken.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.Cancelled, ""));
        }
    }

    private int CountWatches()
    {
        lock (hubLock)
            return _watches.Count;
    }

    private async Task WaitUntilWatchAddedAsync()
    {
        Task watchAdded;
        lock (hubLock)
        {
            if (_watches.Count == 0 && !IsDraining)
            {
                _watchAdded = NewSignal();
                _historyDetector.Reset();
            }
            watchAdded = _watchAdded.Task;
        }
        await watchAdded.ConfigureAwait(false);
    }

    // The consumers reload, as after a compaction.
    private async Task EndWatchesIfHistoryChangedAsync(
        EndpointConnection connection, ClientAuthenticator.AuthHeaders headers, CancellationToken stopToken)
    {
        ByteString[] keys;
        lock (hubLock)
            keys = [.. _watches.Select(static watch => watch.FirstKey).Distinct()];
        CallOptions options = new(headers.LeaderRequiredMetadata, cancellationToken: stopToken);
        if (await _historyDetector.FindChangeAsync(connection, options, keys).ConfigureAwait(false) is not { } revision)
            return;
        lock (hubLock)
        {
            foreach (RemoteWatch watch in _watches)
                watch.End(CompactedException.ForChangedHistory(watch.NextRevisionToBuffer, revision));
            _watches.Clear();
            EndIfDrained();
        }
    }

    // Returns when the server ends the stream. The watches then resume on a new stream.
    private async Task RunStreamAsync(
        EndpointConnection connection, ClientAuthenticator.AuthHeaders headers, Action onResponse, CancellationToken stopToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(stopToken);
        // This header makes a RaftKv server report progress every second, so that an idle watch does not resume from a compacted revision.
        Metadata metadata = [.. headers.LeaderRequiredMetadata, new Metadata.Entry("raftkv-progress", "true")];
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = connection.WatchClient.Watch(
            new CallOptions(metadata, cancellationToken: cancellation.Token));
        metrics.RecordWatchStreamStarted(connection.Address);
        ClientWatchStream stream = new(connection);
        lock (hubLock)
        {
            foreach (RemoteWatch watch in _watches)
            {
                // A paused watch is created only when its consumer has caught up.
                if (!watch.IsPaused)
                    stream.CreateWatch(watch);
            }
            _stream = stream;
        }
        Task sendTask = SendQueuedRequestsAsync(stream, call.RequestStream, cancellation);
        Task silenceTask = CancelWhenSilentAsync(stream, cancellation);
        try
        {
            while (await call.ResponseStream.MoveNext(stopToken).ConfigureAwait(false))
            {
                connection.ResetBackoff();
                onResponse();
                _silenceDetector.RecordResponse(call.ResponseStream.Current);
                _historyDetector.Observe(call.ResponseStream.Current);
                lock (hubLock)
                    HandleResponse(stream, call.ResponseStream.Current);
            }
        }
        finally
        {
            lock (hubLock)
            {
                _stream = null;
                foreach (RemoteWatch watch in _watches)
                    watch.IdOnCurrentStream = 0;
            }
            stream.Close();
            call.Dispose();
            await sendTask.ConfigureAwait(false);
            await cancellation.CancelAsync().ConfigureAwait(false);
            await silenceTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CancelWhenSilentAsync(ClientWatchStream stream, CancellationTokenSource cancellation)
    {
        try
        {
            await _silenceDetector.WaitForSilenceAsync(TryPing, cancellation.Token).ConfigureAwait(false);
        }
        finally
        {
            // A stream whose detector has failed is replaced too, because nothing would notice that it is stuck.
            await cancellation.CancelAsync().ConfigureAwait(false);
        }

        bool TryPing()
        {
            lock (hubLock)
                return stream.TryPing();
        }
    }

    private void HandleResponse(ClientWatchStream stream, WatchResponse response)
    {
        if (stream.RouteResponseToWatch(response) is not var (watch, needsNewToken) || !_watches.Remove(watch))
            return;
        if (needsNewToken)
        {
            IsDraining = true;
            moveToNewGroup(watch);
        }
        EndIfDrained();
    }

    private static async Task SendQueuedRequestsAsync(
        ClientWatchStream stream, IClientStreamWriter<WatchRequest> requests, CancellationTokenSource cancellation)
    {
        try
        {
            await foreach (WatchRequest request in stream.OutgoingRequests.ReadAllAsync().ConfigureAwait(false))
                await requests.WriteAsync(request).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // A broken connection fails writes with many exception types. Canceling the call makes the reader start a new stream in every case.
            await cancellation.CancelAsync().ConfigureAwait(false);
        }
    }

    // Transient errors are retried indefinitely. A permanent error ends the watches with that error.
    private async Task RecoverFromStreamErrorAsync(
        EndpointConnection connection, ClientAuthenticator.AuthHeaders rejectedHeaders, RpcException error, int failureCount, long startedAt,
        CancellationToken stopToken)
    {
        RetryDecision decision = RpcErrorClassifier.Classify(error);
        if (decision.RetryMode == RetryMode.WithNewToken && authenticator.HasUser)
        {
            try
            {
                await RunWithTimeoutAsync(token => authenticator.RenewTokenAsync(rejectedHeaders, connection, token), stopToken)
                    .ConfigureAwait(false);
                return;
            }
            catch (RpcException loginError)
            {
                (error, decision) = (loginError, RpcErrorClassifier.Classify(loginError));
            }
        }
        connection.StartBackoff(RetryingCallRunner.DescribeFailure(error), startedAt);
        bool isPermanentError = decision.Outcome != WriteOutcome.Unknown
            && (decision.RetryMode is RetryMode.Never or RetryMode.WithNewToken
                || (decision.RetryMode == RetryMode.OnAnotherMember && failureCount + 1 >= balancer.Count));
        if (!isPermanentError)
            return;
        lock (hubLock)
            EndAllWatches(RetryingCallRunner.CreateException(connection, error, decision, mayHaveBeenApplied: false));
    }

    private void EndAllWatches(Exception reason)
    {
        foreach (RemoteWatch watch in _watches)
            watch.End(reason);
        _watches.Clear();
        EndIfDrained();
    }
}
