using System.Collections;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Audit;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Calls;

/// <summary>Records calls in the audit trail. It lists the calls that are exempt, so that a new call is audited by default.</summary>
internal sealed class CallAuditRecorder(KeyValueStore store, AccessChecker accessChecker, ILoggerFactory loggerFactory)
{
    private const string KvServicePrefix = "/etcdserverpb.KV/";

    // The services for applications' data, and gRPC's own.
    private static readonly string[] UnauditedServicePrefixes =
        [KvServicePrefix, "/etcdserverpb.Lease/", "/etcdserverpb.Watch/", "/raftkvpb.Writes/", "/v3lockpb.", "/v3electionpb.", "/grpc."];

    private readonly AuditTrail _trail = store.CreateAuditTrail(loggerFactory);

    /// <summary>
    /// Describes a call before it runs, because the call may change its own user or modify its request. Returns null if the call is exempt.
    /// </summary>
    /// <param name="context">The call.</param>
    /// <param name="request">Its request, or null for a stream of requests.</param>
    public AuditEntry? CreateEntryUnlessExempt(ServerCallContext context, object? request)
    {
        if (IsOperatorAction(context, request))
            return CreateEntry(context, request, isKeyWrite: false);
        return request is PutRequest or DeleteRangeRequest or TxnRequest or LeaseRevokeRequest && _trail.LogsKeyWrites
            ? CreateEntry(context, request, isKeyWrite: true)
            : null;
    }

    /// <summary>Records a call that has succeeded, unless it is exempt.</summary>
    public void RecordSuccess(AuditEntry? entry, object? response = null)
    {
        if (entry is not null)
            _trail.Record(entry, AuditResult.Succeeded, response is TxnResponse { Succeeded: false } ? "the failure branch ran" : "");
    }

    /// <summary>
    /// Records a call that has failed, perhaps before <see cref="CreateEntryUnlessExempt"/>. A denial is recorded for exempt calls too.
    /// </summary>
    public void RecordFailure(AuditEntry? entry, ServerCallContext context, object? request, Status status)
    {
        if (entry is null or { IsKeyWrite: true } && ResultOf(status) == AuditResult.Denied && !IsOperatorAction(context, request))
        {
            RecordDenial(context, request, status, entry?.User);
            return;
        }
        entry ??= CreateEntryUnlessExempt(context, request);
        // Every client with a password begins with a login. While authentication is off, that checks nothing.
        if (entry is not null && request is AuthenticateRequest && status.Detail == EtcdErrorStatus.AuthNotEnabled.Detail)
            _trail.RecordAtDebugLevel(entry, AuditResult.Failed, status.Detail);
        // Do not record the message of an unexpected error, because it may quote a value.
        else if (entry is not null)
            _trail.Record(entry, ResultOf(status), status.StatusCode == StatusCode.Unknown ? nameof(StatusCode.Unknown) : status.Detail);
    }

    /// <summary>Records the denial of an application's call or of one watch. A stale token is routine, because the client logs in again.</summary>
    /// <param name="context">The call.</param>
    /// <param name="request">The denied request, or null if it is unknown.</param>
    /// <param name="status">The error.</param>
    /// <param name="user">The user who was admitted earlier, or null to identify the caller now.</param>
    public void RecordDenial(ServerCallContext context, object? request, Status status, string? user)
    {
        bool isStaleToken = user is null && (status.Detail == EtcdErrorStatus.AuthRevisionOld.Detail
            || (status.Detail == EtcdErrorStatus.InvalidToken.Detail && accessChecker.HasExpiredToken(context)));
        if (!isStaleToken)
            _trail.Record(CreateEntry(context, request, isKeyWrite: false, user), AuditResult.Denied, status.Detail);
        else if (_trail.LogsKeyWrites)
            _trail.RecordAtDebugLevel(CreateEntry(context, request, isKeyWrite: false), AuditResult.Denied, status.Detail);
    }

    private static bool IsOperatorAction(ServerCallContext context, object? request)
    {
        string method = context.Method;
        if (method.StartsWith(KvServicePrefix, StringComparison.Ordinal))
            return request is CompactionRequest || context.GetHeader(AuditEntry.CliOsAccountHeaderName) is not null;
        foreach (string servicePrefix in UnauditedServicePrefixes)
        {
            if (method.StartsWith(servicePrefix, StringComparison.Ordinal))
                return false;
        }
        return !AuditTrail.IsStatusQuery(method)
            && request is not (MemberListRequest or FactsRequest or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get });
    }

    private static AuditResult ResultOf(Status status) => status.StatusCode switch
    {
        StatusCode.PermissionDenied or StatusCode.Unauthenticated => AuditResult.Denied,
        _ when new[] { EtcdErrorStatus.UserNameEmpty, EtcdErrorStatus.AuthFailed, EtcdErrorStatus.AuthRevisionOld, EtcdErrorStatus.NoPasswordUser }
            .Any(denial => denial.Detail == status.Detail) => AuditResult.Denied,
        StatusCode.Unknown or StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled => AuditResult.Unknown,
        _ => AuditResult.Failed,
    };

    private static void AddFields(AuditTargetBuilder target, IMessage message, string fieldPathPrefix)
    {
        foreach (FieldDescriptor field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            object? fieldValue = field.Accessor.GetValue(message);
            foreach (object? item in fieldValue as IList ?? new[] { fieldValue })
                AddField(target, fieldPathPrefix + field.Name, item);
        }
    }

    private static void AddField(AuditTargetBuilder target, string fieldPath, object? fieldValue)
    {
        switch (fieldValue)
        {
            case IMessage nested:
                AddFields(target, nested, $"{fieldPath}.");
                break;
            case ByteString bytes:
                target.AddTextIfLoggable(fieldPath, bytes.Span);
                break;
            case string text:
                target.AddTextIfLoggable(fieldPath, Encoding.UTF8.GetBytes(text));
                break;
            // Member IDs are unsigned, and operators know them in hexadecimal.
            case ulong id and not 0:
                target.AddLiteral(fieldPath, id.ToString("x", CultureInfo.InvariantCulture));
                break;
            case true:
                target.AddLiteral(fieldPath, "true");
                break;
            case (long and not 0L) or (int and not 0) or Enum:
                target.AddLiteral(fieldPath, Convert.ToString(fieldValue, CultureInfo.InvariantCulture)!);
                break;
        }
    }

    private AuditEntry CreateEntry(ServerCallContext context, object? request, bool isKeyWrite, string? user = null)
    {
        string? osAccount = context.GetHeader(AuditEntry.CliOsAccountHeaderName);
        AuditEntry entry = new(osAccount is null ? "etcd" : "tool", context.Method, HttpCallerIdentity.RemoteAddressOf(context.ResolveHttpContext()))
        {
            User = user ?? accessChecker.FindUser(context)?.Name.ToStringUtf8() ?? HttpCallerIdentity.UserOf(context.ResolveHttpContext()),
            OsAccount = osAccount is null ? null : Uri.UnescapeDataString(osAccount),
            IsKeyWrite = isKeyWrite,
        };
        entry.Target.AddTextIfLoggable("command", Encoding.UTF8.GetBytes(context.GetHeader(AuditEntry.CliCommandHeaderName) ?? ""));
        if (request is IMessage message)
            AddFields(entry.Target, message, "");
        return entry;
    }
}
