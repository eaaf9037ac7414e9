using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Calls;
using RaftKv.Client.Telemetry;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Writing;

/// <summary>Tells the servers which keys are cache entries, so that replaced and removed entries leave the history.</summary>
internal sealed class CachePrefixDeclarer(RetryingCallRunner callRunner, TimeProvider time, ILogger log)
{
    private readonly DeclaredCachePrefixTracker _prefixTracker = new(time);

    public bool NeedsDeclaration(PutRequest put, PutOptions? options) =>
        _prefixTracker.FindUndeclaredPrefix(put.Key.Memory, put.Value.Memory, options) is not null;

    /// <summary>Declares the put's key prefix if necessary. If the servers reject the declaration, the put is still sent.</summary>
    public async ValueTask DeclarePrefixIfNeededAsync(PutRequest put, PutOptions? options, AdmittedCall call)
    {
        if (_prefixTracker.FindUndeclaredPrefix(put.Key.Memory, put.Value.Memory, options) is not { } prefix)
            return;
        DeclareCacheRequest request = new() { KeyPrefix = ByteString.CopyFrom(prefix.Span) };
        // Send the declaration as a read: it is safe to retry, and if it fails, the caller's put was definitely not applied.
        if (await callRunner.RunAsync(CallRetryKind.Read, attempt => SendOrGetRefusalAsync(request, attempt), call)
            .ConfigureAwait(false) is not { } refusal)
            _prefixTracker.MarkDeclared(prefix);
        else if (_prefixTracker.RecordDeclarationRefused())
            ClientLog.CacheStaysInHistory(log, refusal);
    }

    private static async Task<string?> SendOrGetRefusalAsync(DeclareCacheRequest request, CallAttempt attempt)
    {
        try
        {
            await attempt.Endpoint.WritesClient.DeclareCacheAsync(request, attempt.Options).ConfigureAwait(false);
            return null;
        }
        catch (RpcException rejection) when (rejection.Status.DebugException is null
            && RpcErrorClassifier.Classify(rejection).RetryMode is RetryMode.Never or RetryMode.OnAnotherMember)
        {
            return rejection.Status.Detail;
        }
    }
}
