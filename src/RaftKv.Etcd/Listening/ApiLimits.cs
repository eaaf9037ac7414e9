using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Listening;

/// <summary>Lifts the limits of Kestrel that would block or disconnect etcd's clients, on the API's ports only.</summary>
/// <remarks>
/// Kestrel has one set of limits for all endpoints, and a request can override only some of them. So if the application has endpoints of its own,
/// the HTTP handler of each API port gets a private copy of the server's options. That takes reflection. If it fails, the application's limits apply
/// everywhere. Only <c>ListenEtcd</c> does this; a server of the API's own just calls <see cref="Lift"/>.
/// </remarks>
internal sealed class ApiLimits(RequestAdmission? admission, ILogger<ApiLimits> logger)
{
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly TimeSpan IdleTime = TimeSpan.FromHours(2);

    private LimitValues? _before;
    private bool _isAlone;

    /// <summary>Records the limits that apply when the first API port is added.</summary>
    public void Remember(KestrelServerLimits limits) => _before ??= LimitValues.Of(limits);

    /// <summary>
    /// Lifts the server-wide limits, for a server that has only API ports. A limit that was changed after the first port was added is kept.
    /// </summary>
    public void LiftForServer(KestrelServerLimits limits)
    {
        (LimitValues before, LimitValues now) = (_before!, LimitValues.Of(limits));
        _isAlone = true;
        Lift(limits, admission);
        if (now.Streams != before.Streams)
            limits.Http2.MaxStreamsPerConnection = now.Streams;
        if (now.Idle != before.Idle)
            limits.KeepAliveTimeout = now.Idle;
        if (now.BodyBytes != before.BodyBytes)
            limits.MaxRequestBodySize = now.BodyBytes;
        if (now.BodyRate != before.BodyRate)
            limits.MinRequestBodyDataRate = now.BodyRate;
        if (now.ResponseRate != before.ResponseRate)
            limits.MinResponseDataRate = now.ResponseRate;
    }

    /// <summary>The last connection middleware of an API port. Kestrel calls it once, when it binds the port.</summary>
    public ConnectionDelegate LiftForPort(ConnectionDelegate http)
    {
        if (_isAlone)
            return http;
        object? context = Detach(http.Target, "ServiceContext");
        object? limits = Detach(Detach(context, nameof(KestrelServerOptions)), nameof(KestrelServerLimits));
        if (Detach(limits, nameof(Http2Limits)) is null)
            ApiLog.LimitsKept(logger);
        else
            Lift((KestrelServerLimits)limits!, admission);
        return http;
    }

    public static void Lift(KestrelServerLimits limits, RequestAdmission? admission)
    {
        limits.Http2.MaxStreamsPerConnection = int.MaxValue;
        limits.KeepAliveTimeout = IdleTime;
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        admission?.Limit(limits.Http2);
    }

    // Replaces the owner's field of the given type with a shallow copy. Returns the copy, or null if there is no such field.
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A field that was trimmed is reported in the log.")]
    private static object? Detach(object? owner, string type)
    {
        FieldInfo? field = owner?.GetType().GetFields(Instance).FirstOrDefault(field => field.FieldType.Name == type);
        if (field?.GetValue(owner) is not { } shared)
            return null;
        object copy = typeof(object).GetMethod(nameof(MemberwiseClone), Instance)!.Invoke(shared, null)!;
        field.SetValue(owner, copy);
        return copy;
    }

    private sealed record LimitValues(int Streams, TimeSpan Idle, long? BodyBytes, MinDataRate? BodyRate, MinDataRate? ResponseRate)
    {
        public static LimitValues Of(KestrelServerLimits limits) => new(
            limits.Http2.MaxStreamsPerConnection, limits.KeepAliveTimeout, limits.MaxRequestBodySize, limits.MinRequestBodyDataRate,
            limits.MinResponseDataRate);
    }
}
