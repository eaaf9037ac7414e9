using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Watching;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>The Watch service. One stream carries any number of watches.</summary>
internal sealed class WatchService(
    KeyValueStore store, ResponseHeaderFactory headers, LongLivedStreamRunner streamRunner, IOptions<EtcdApiOptions> options,
    AccessChecker accessChecker,
    EtcdMetrics metrics,
    ResponseMemoryLimiter memoryLimiter, CallAuditRecorder auditRecorder) : Wire.Watch.WatchBase
{
    // Clients accept messages that exceed the maximum request size by this much.
    private const int FragmentOverheadBytes = 512 * 1024;

    private static readonly TimeSpan WholeStreamProgressInterval = TimeSpan.FromSeconds(1);

    public override async Task Watch(
        IAsyncStreamReader<WatchRequest> requestStream, IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
    {
        using ServerWatchStream stream = new(
            store, headers, responseStream, new WatchMemoryLimiter(memoryLimiter, context), options.Value.RequestBytesMax + FragmentOverheadBytes,
            request => new WatchPermissionChecker(accessChecker, auditRecorder, context, request));
        metrics.Watches.AddStream(stream.GetStats);
        Func<CancellationToken, Task>[] ownClientLoops =
            context.GetHeader("raftkv-progress") is null ? [] : [token => WholeStreamProgressLoopAsync(stream, token), FailWhenStuckAsync];
        try
        {
            await streamRunner.RunAsync(
                context,
                [
                    stream.SendLoopAsync, token => ReadRequestsAsync(requestStream, stream, token), token => PerWatchProgressLoopAsync(stream, token),
                    .. ownClientLoops,
                ]).ConfigureAwait(false);
        }
        finally
        {
            metrics.Watches.RemoveStream(stream.GetStats);
        }
    }

    private static async Task ReadRequestsAsync(
        IAsyncStreamReader<WatchRequest> requests, ServerWatchStream stream, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken).ConfigureAwait(false))
            await stream.HandleAsync(requests.Current, cancellationToken).ConfigureAwait(false);
        // A client that closes its request stream still receives events.
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken).ConfigureAwait(false);
    }

    // Sends periodic progress to RaftKv's client. That client resumes an idle watch from the last reported revision, which could otherwise be
    // compacted by then. The client cannot request progress itself, because some etcd releases respond before they have sent all events.
    private async Task WholeStreamProgressLoopAsync(ServerWatchStream stream, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(WholeStreamProgressInterval, TimeProvider.System);
        for (long reportedRevision = 0; await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false);)
        {
            long revision = store.Status.Revision;
            if (revision != reportedRevision)
                await stream.ReportWholeStreamProgressAsync(cancellationToken).ConfigureAwait(false);
            reportedRevision = revision;
        }
    }

    // A member whose disk hangs keeps its leader and answers pings, but applies nothing. Ending the stream moves the client's watches to another
    // member. An overloaded member fails reads too, but its revision advances, so it keeps its streams.
    private async Task FailWhenStuckAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            long revision = store.Status.Revision;
            try
            {
                await StoreContext.Of(store).RequireLeaderAsync(
                    static token => new TaskCompletionSource<bool>().Task.WaitAsync(token), KeyRange.All, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException failure) when (failure.Error == RaftKvError.NoLeader)
            {
                if (store.Status.Revision == revision)
                    throw EtcdErrorStatus.NoLeader.ToException();
            }
        }
    }

    private async Task PerWatchProgressLoopAsync(ServerWatchStream stream, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(options.Value.WatchProgressInterval, TimeProvider.System);
        while (await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false))
            await stream.ReportPerWatchProgressAsync(cancellationToken).ConfigureAwait(false);
    }
}
