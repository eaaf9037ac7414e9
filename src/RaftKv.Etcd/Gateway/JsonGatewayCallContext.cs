using System.Globalization;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace RaftKv.Etcd.Gateway;

/// <summary>The context of a call that arrived through the JSON gateway.</summary>
internal sealed class JsonGatewayCallContext(HttpContext http, string method, DateTime deadline, CancellationToken cancellationToken)
    : ServerCallContext
{
    /// <summary>The metadata key that marks calls from the JSON gateway.</summary>
    public const string GatewayMarkerKey = "grpcgateway-accept";

    private const string MetadataPrefix = "Grpc-Metadata-";

    // The longest delay that timers support. A longer timeout is treated as no timeout.
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(49);

    /// <summary>The call's HTTP request.</summary>
    public HttpContext HttpContext => http;

    protected override string MethodCore => method;

    protected override string HostCore => http.Request.Host.Value ?? "";

    protected override string PeerCore => $"{http.Connection.RemoteIpAddress}:{http.Connection.RemotePort}";

    protected override DateTime DeadlineCore => deadline;

    protected override Metadata RequestHeadersCore { get; } = ToMetadata(http.Request.Headers);

    protected override CancellationToken CancellationTokenCore => cancellationToken;

    protected override Metadata ResponseTrailersCore { get; } = [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore { get; } = new(null, []);

    /// <summary>Parses the <c>Grpc-Timeout</c> header. Returns null if it is missing, invalid or longer than 49 days.</summary>
    public static TimeSpan? ParseGrpcTimeoutHeader(IHeaderDictionary headers)
    {
        string text = headers["Grpc-Timeout"].ToString();
        if (text.Length < 2 || !long.TryParse(text[..^1], NumberStyles.None, CultureInfo.InvariantCulture, out long count) || count > int.MaxValue)
            return null;
        TimeSpan? timeout = text[^1] switch
        {
            'H' => TimeSpan.FromHours(Math.Min(count, TimeoutMax.TotalHours)),
            'M' => TimeSpan.FromMinutes(count),
            'S' => TimeSpan.FromSeconds(count),
            'm' => TimeSpan.FromMilliseconds(count),
            'u' => TimeSpan.FromMicroseconds(count),
            'n' => TimeSpan.FromTicks(count / 100),
            _ => null,
        };
        return timeout < TimeoutMax ? timeout : null;
    }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException("The gRPC call context cannot be propagated, because the call came through the JSON gateway.");

    private static Metadata ToMetadata(IHeaderDictionary headers)
    {
        Metadata metadata = new() { { GatewayMarkerKey, headers.Accept.ToString() } };
        if (headers.Authorization.ToString() is { Length: > 0 } token)
            metadata.Add("token", token);
        if (headers.TraceParent.ToString() is { Length: > 0 } traceParent)
            metadata.Add("traceparent", traceParent);
        foreach ((string name, Microsoft.Extensions.Primitives.StringValues value) in headers)
        {
            if (name.StartsWith(MetadataPrefix, StringComparison.OrdinalIgnoreCase) && !name.EndsWith("-bin", StringComparison.OrdinalIgnoreCase))
                metadata.Add(name[MetadataPrefix.Length..], value.ToString());
        }
        return metadata;
    }
}
