using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;

namespace RaftKv.Tests.Admission;

/// <summary>A client's channel to a simulated member. It serves puts, deletions and revocations, and has no sessions, like etcd.</summary>
internal sealed class DistantServer(AdmissionWorld world) : CallInvoker, IGrpcChannel
{
    public CallInvoker Invoker => this;

    public Task ProbeAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => new(
        CallAsync<TResponse>(request), Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => [], static () => { });

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    public void Reconnect()
    {
        // There is no connection to replace.
    }

    public void Dispose()
    {
        // There is no connection to close.
    }

    // Only the response is delayed, so requests arrive in the order of sending.
    private async Task<TResponse> CallAsync<TResponse>(object request)
    {
        if (request is OpenSessionRequest)
            throw new RpcException(new Status(StatusCode.Unimplemented, "unknown service"));
        if (world.DropsClientRequest())
        {
            await world.DelayAsync(AdmissionWorld.TimeoutSeconds);
            throw new RpcException(new Status(StatusCode.Unavailable, "etcdserver: request timed out"));
        }
        Task<object> response = ServeAsync(request);
        await response.WhenEnded().InPlace();
        await world.DelayAsync(world.ClientRoundTripSeconds);
        return response.Exception?.InnerException is { } failure
            ? throw new RpcException(EtcdErrorMapper.Translate(failure, isRead: false)!.Value)
            : (TResponse)await response;
    }

    private async Task<object> ServeAsync(object request)
    {
        switch (request)
        {
            case PutRequest put:
                return new PutResponse { Header = new() { Revision = (await world.Store.PutAsync(put.Key.Memory, put.Value.Memory)).Revision } };
            case DeleteRangeRequest delete:
                DeleteResult deleted = await world.Store.DeleteAsync(EtcdMessageConverter.Range(delete.Key, delete.RangeEnd));
                return new DeleteRangeResponse { Header = new() { Revision = deleted.Revision } };
            default:
                await world.Store.Leases.RevokeAsync(((LeaseRevokeRequest)request).ID);
                return new LeaseRevokeResponse();
        }
    }
}
