using System.Reflection;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace RaftKv.Etcd.Listening;

/// <summary>Keeps Kestrel from losing the response on a reused HTTP/2 stream (https://github.com/dotnet/aspnetcore/issues/53736).</summary>
/// <remarks>
/// A window update can schedule a stream's output just as its response ends. Kestrel then drops the output from its queue, but leaves it marked as
/// scheduled, and reuses the stream for the connection's next call. That call runs, and its response is never sent. No public API reaches the mark
/// or turns off the reuse. Clearing a mark that is true only queues the output twice, which Kestrel allows.
/// <para>Kestrel has a fix for a later patch of .NET 11. Applications that run on 11.0.0 still need this middleware.</para>
/// </remarks>
internal static class ReusedStreamMiddleware
{
    private const BindingFlags Private = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly FieldInfo? OutputField =
        Type.GetType("Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http2.Http2Stream, Microsoft.AspNetCore.Server.Kestrel.Core")
            ?.GetField("_http2Output", Private);

    private static readonly FieldInfo? IsScheduledField =
        Type.GetType("Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http2.Http2OutputProducer, Microsoft.AspNetCore.Server.Kestrel.Core")
            ?.GetField("_isScheduled", Private);

    private static readonly object BoxedFalse = false;

    /// <summary>Creates the middleware, which must come first. It does nothing on a later Kestrel that lacks these fields.</summary>
    public static RequestDelegate Create(RequestDelegate next) => OutputField is null || IsScheduledField is null ? next : http =>
    {
        if (http.Features.Get<IHttp2StreamIdFeature>() is { } stream)
            IsScheduledField.SetValue(OutputField.GetValue(stream), BoxedFalse);
        return next(http);
    };
}
