using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Calls;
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
        try
        {
            await streamRunner.RunAsync(
                context, stream.SendLoopAsync, token => ReadRequestsAsync(requestStream, stream, token), token =>
                    PerWatchProgressLoopAsync(stream, token),
                token => WholeStreamProgressLoopAsync(stream, context, token)).ConfigureAwait(false);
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
    private async Task WholeStreamProgressLoopAsync(ServerWatchStream stream, ServerCallContext context, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(
            context.GetHeader("raftkv-progress") is null ? Timeout.InfiniteTimeSpan : WholeStreamProgressInterval, TimeProvider.System);
        for (long reportedRevision = 0; await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false);)
        {
            long revision = store.Status.Revision;
            if (revision != reportedRevision)
                await stream.ReportWholeStreamProgressAsync(cancellationToken).ConfigureAwait(false);
            reportedRevision = revision;
        }
    }

    private async Task PerWatchProgressLoopAsync(ServerWatchStream stream, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(options.Value.WatchProgressInterval, TimeProvider.System);
        while (await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false))
            await stream.ReportPerWatchProgressAsync(cancellationToken).ConfigureAwait(false);
    }
}
