using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Listening;

/// <summary>Lifts the limits of Kestrel that would block or disconnect etcd's clients, on the API's ports only.</summary>
/// <remarks>
/// Kestrel has one set of limits for all endpoints, and a request can override only some of them. So if the application has endpoints of its own, the
/// HTTP handler of each API port gets a private copy of the server's options. This needs reflection. If the reflection fails, the application's
/// limits apply everywhere. Only <c>ListenEtcd</c> does this; a dedicated API server just calls <see cref="RelaxLimits"/>.
/// </remarks>
internal sealed class ApiLimits(RequestMemoryLimiter? memoryLimiter, GuardedLogger<ApiLimits> logger)
{
    private const BindingFlags InstanceMemberFlags = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromHours(2);

    private KestrelLimitsSnapshot? _initialLimits;
    private bool _isApiOnlyServer;

    /// <summary>Records the limits that apply when the first API port is added.</summary>
    public void CaptureInitialLimits(KestrelServerLimits limits) => _initialLimits ??= KestrelLimitsSnapshot.Of(limits);

    /// <summary>
    /// Lifts the server-wide limits, for a server that has only API ports. A limit that was changed after the first port was added is kept.
    /// </summary>
    public void RelaxServerLimits(KestrelServerLimits limits)
    {
        (KestrelLimitsSnapshot initialLimits, KestrelLimitsSnapshot currentLimits) = (_initialLimits!, KestrelLimitsSnapshot.Of(limits));
        _isApiOnlyServer = true;
        RelaxLimits(limits, memoryLimiter);
        if (currentLimits.StreamsPerConnectionMax != initialLimits.StreamsPerConnectionMax)
            limits.Http2.MaxStreamsPerConnection = currentLimits.StreamsPerConnectionMax;
        if (currentLimits.KeepAliveTimeout != initialLimits.KeepAliveTimeout)
            limits.KeepAliveTimeout = currentLimits.KeepAliveTimeout;
        if (currentLimits.RequestBodyBytesMax != initialLimits.RequestBodyBytesMax)
            limits.MaxRequestBodySize = currentLimits.RequestBodyBytesMax;
        if (currentLimits.RequestBodyRateMin != initialLimits.RequestBodyRateMin)
            limits.MinRequestBodyDataRate = currentLimits.RequestBodyRateMin;
        if (currentLimits.ResponseRateMin != initialLimits.ResponseRateMin)
            limits.MinResponseDataRate = currentLimits.ResponseRateMin;
    }

    /// <summary>The last connection middleware of an API port. Kestrel calls it once, when it binds the port.</summary>
    public ConnectionDelegate RelaxPortLimits(ConnectionDelegate httpHandler)
    {
        if (_isApiOnlyServer)
            return httpHandler;
        object? context = ReplaceFieldWithClone(httpHandler.Target, "ServiceContext");
        object? limits = ReplaceFieldWithClone(ReplaceFieldWithClone(context, nameof(KestrelServerOptions)), nameof(KestrelServerLimits));
        if (ReplaceFieldWithClone(limits, nameof(Http2Limits)) is null)
            ApiLog.LimitsKept(logger);
        else
            RelaxLimits((KestrelServerLimits)limits!, memoryLimiter);
        return httpHandler;
    }

    public static void RelaxLimits(KestrelServerLimits limits, RequestMemoryLimiter? memoryLimiter)
    {
        limits.Http2.MaxStreamsPerConnection = int.MaxValue;
        limits.KeepAliveTimeout = IdleTimeout;
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        memoryLimiter?.ApplyLimits(limits.Http2);
    }

    // Replaces the owner's field of the given type with a shallow copy. Returns the copy, or null if there is no such field.
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A field that was trimmed is reported in the log.")]
    private static object? ReplaceFieldWithClone(object? owner, string typeName)
    {
        FieldInfo? field = owner?.GetType().GetFields(InstanceMemberFlags).FirstOrDefault(field => field.FieldType.Name == typeName);
        if (field?.GetValue(owner) is not { } sharedValue)
            return null;
        object copy = typeof(object).GetMethod(nameof(MemberwiseClone), InstanceMemberFlags)!.Invoke(sharedValue, null)!;
        field.SetValue(owner, copy);
        return copy;
    }

    private sealed record KestrelLimitsSnapshot(
        int StreamsPerConnectionMax, TimeSpan KeepAliveTimeout, long? RequestBodyBytesMax, MinDataRate? RequestBodyRateMin,
        MinDataRate? ResponseRateMin)
    {
        public static KestrelLimitsSnapshot Of(KestrelServerLimits limits) => new(
            limits.Http2.MaxStreamsPerConnection, limits.KeepAliveTimeout, limits.MaxRequestBodySize, limits.MinRequestBodyDataRate,
            limits.MinResponseDataRate);
    }
}
