using Grpc.Core;
using Grpc.Health.V1;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Services;

/// <summary>The standard gRPC health service. As in etcd, it reports only the whole server, under the empty service name.</summary>
internal sealed class HealthService(RequestAuthorizer authorizer) : Health.HealthBase
{
    private static readonly HealthCheckResponse ServingResponse = new() { Status = HealthCheckResponse.Types.ServingStatus.Serving };

    public override async Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        if (request.Service.Length != 0)
            throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));
        if (authorizer.IsAuthEnabled)
            await context.WriteResponseHeadersAsync(new Metadata { { IGrpcChannel.AuthHeaderName, "true" } }).ConfigureAwait(false);
        return ServingResponse;
    }

    public override async Task Watch(
        HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream, ServerCallContext context)
    {
        HealthCheckResponse.Types.ServingStatus status = request.Service.Length == 0
            ? HealthCheckResponse.Types.ServingStatus.Serving
            : HealthCheckResponse.Types.ServingStatus.ServiceUnknown;
        await responseStream.WriteAsync(new HealthCheckResponse { Status = status }, context.CancellationToken).ConfigureAwait(false);
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, context.CancellationToken).ConfigureAwait(false);
    }
}
