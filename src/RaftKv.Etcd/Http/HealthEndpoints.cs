using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Http;

/// <summary>Serves <c>/version</c>, <c>/health</c>, <c>/livez</c> and <c>/readyz</c>.</summary>
internal sealed class HealthEndpoints(
    KeyValueStore store, EtcdMemberRegistry members, EtcdAlarmAdapter alarms, EtcdMetrics metrics, IOptions<EtcdApiOptions> options)
{
    private const string SerializableReadCheck = "serializable_read";
    private const string LinearizableReadCheck = "linearizable_read";
    private const string CorruptionCheck = "data_corruption";
    private const string NonLearnerCheck = "non_learner";

    private static readonly KeyRange ProbeKey = KeyRange.Single(new byte[1]);
    private static readonly string[] LivenessChecks = [SerializableReadCheck];
    private static readonly string[] ReadinessChecks = [CorruptionCheck, SerializableReadCheck, LinearizableReadCheck, NonLearnerCheck];

    private bool IsStoreOpening => store.IsPartiallyRestored || store.Status.Fault is RaftKvException { Error: RaftKvError.NotOpen };

    public void Map(IEndpointRouteBuilder endpoints)
    {
        endpoints.Map("/version", context => ServeGetOnly(context, ServeVersionAsync));
        endpoints.Map("/health", context => ServeGetOnly(context, IsStoreOpening ? StartupProbeResponder.ServeHealthAsync : ServeHealthAsync));
        endpoints.Map("/livez/{check?}", context => ServeGetOnly(context, http => ServeChecksAsync(http, LivenessChecks)));
        endpoints.Map("/readyz/{check?}", context => ServeGetOnly(context, http => ServeChecksAsync(http, ReadinessChecks)));
    }

    private static Task ServeGetOnly(HttpContext context, Func<HttpContext, Task> handler)
    {
        if (HttpMethods.IsGet(context.Request.Method))
            return handler(context);
        context.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
        context.Response.Headers.Allow = "GET";
        return context.Response.WriteAsync("Method Not Allowed\n");
    }

    private Task ServeVersionAsync(HttpContext context)
    {
        context.Response.ContentType = "application/json";
        EtcdApiOptions apiOptions = options.Value;
        string storageVersionJson = apiOptions.StorageVersion.Length == 0 ? "" : $",\"storage\":\"{apiOptions.StorageVersion}\"";
        return context.Response.WriteAsync(
            $$"""{"etcdserver":"{{apiOptions.Version}}","etcdcluster":"{{apiOptions.ReportedVersion.ToString(2)}}.0"{{storageVersionJson}}}""");
    }

    private async Task ServeHealthAsync(HttpContext context)
    {
        bool isSerializable = context.Request.Query["serializable"] == "true";
        string unhealthyReason = "";
        IEnumerable<string?> activeAlarms = alarms.ActiveAlarms.Select(alarm => alarm.Alarm.ToString().ToUpperInvariant());
        if (activeAlarms.Except(context.Request.Query["exclude"]).FirstOrDefault() is { } raisedAlarm)
            unhealthyReason = $"ALARM {raisedAlarm}";
        else if (!isSerializable && store.Leader is null)
            unhealthyReason = "RAFT NO LEADER";
        else if (await GetProbeReadErrorAsync(isSerializable, context.RequestAborted).ConfigureAwait(false) is { } failure)
            unhealthyReason = "RANGE ERROR:" + failure;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.StatusCode = unhealthyReason.Length == 0 ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        metrics.RecordHealthProbe(unhealthyReason.Length == 0);
        string health = unhealthyReason.Length == 0 ? "true" : "false";
        await context.Response.WriteAsync($$"""{"health":"{{health}}","reason":{{ToJsonString(unhealthyReason)}}}""").ConfigureAwait(false);
    }

    private async Task ServeChecksAsync(HttpContext context, string[] checks)
    {
        string? requestedCheck = (string?)context.Request.RouteValues["check"];
        if (requestedCheck is not null && !checks.Contains(requestedCheck))
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            await context.Response.WriteAsync("404 page not found\n").ConfigureAwait(false);
            return;
        }
        if (IsStoreOpening)
        {
            await (checks == LivenessChecks ? StartupProbeResponder.ServeLivenessAsync(context) : StartupProbeResponder.ServeReadinessAsync(context))
                .ConfigureAwait(false);
            return;
        }
        bool hasFailedCheck = false;
        StringBuilder lines = new();
        foreach (string check in checks.Where(check => (requestedCheck ?? check) == check && !context.Request.Query["exclude"].Contains(check)))
        {
            string? failure = await RunCheckAsync(check, context.RequestAborted).ConfigureAwait(false);
            metrics.RecordHealthProbe(checks == LivenessChecks ? "livez" : "readyz", check, failure is null);
            hasFailedCheck |= failure is not null;
            lines.Append(failure is null ? $"[+]{check} ok\n" : $"[-]{check} failed: {failure}\n");
        }
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.StatusCode = hasFailedCheck ? StatusCodes.Status503ServiceUnavailable : StatusCodes.Status200OK;
        string details = hasFailedCheck || context.Request.Query.ContainsKey("verbose") ? lines.ToString() : "";
        await context.Response.WriteAsync(details + (hasFailedCheck ? "" : "ok\n")).ConfigureAwait(false);
    }

    private async ValueTask<string?> RunCheckAsync(string check, CancellationToken cancellationToken) => check switch
    {
        SerializableReadCheck => await GetProbeReadErrorAsync(isSerializable: true, cancellationToken).ConfigureAwait(false),
        LinearizableReadCheck => await GetProbeReadErrorAsync(isSerializable: false, cancellationToken).ConfigureAwait(false),
        CorruptionCheck when alarms.ActiveAlarms.Any(alarm => alarm.Alarm == AlarmType.Corrupt) => "alarm activated: CORRUPT",
        CorruptionCheck => store.Status.IsRebuilding ? "the store differs from the majority's and is being rebuilt" : null,
        _ => members.NeedsManualPromotion ? "the member is a learner" : store.Leader is null ? null : store.Status.NotReadyReason,
    };

    // Returns the error text, or null if the read succeeds.
    private async ValueTask<string?> GetProbeReadErrorAsync(bool isSerializable, CancellationToken cancellationToken)
    {
        try
        {
            await store.CountAsync(ProbeKey, new ReadOptions { Serializable = isSerializable }, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (EtcdErrorMapper.Translate(e, isRead: true) is { } status)
        {
            return status.Detail;
        }
    }

    private static string ToJsonString(string text) => $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
}
