using Grpc.Core;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Watching;

/// <summary>Checks that a watch may read its keys: when it is created, and again after users or roles have changed.</summary>
internal sealed class WatchPermissionChecker(
    AccessChecker accessChecker, CallAuditRecorder auditRecorder, ServerCallContext context, WatchCreateRequest request)
{
    private readonly AccessChecker _accessChecker = accessChecker.BindToStreamUser(context);
    private object? _lastCheckedAuthState;

    /// <summary>Returns why the watch is denied, or null if it is allowed. A denial is recorded in the audit trail.</summary>
    public string? GetDenialReason()
    {
        object authState = _accessChecker.AuthStateMarker;
        if (ReferenceEquals(authState, _lastCheckedAuthState))
            return null;
        try
        {
            _accessChecker.RequirePermission(context, Permission.Types.Type.Read, request.Key, request.RangeEnd);
            _lastCheckedAuthState = authState;
            return null;
        }
        catch (RpcException e)
        {
            auditRecorder.RecordDenial(context, request, e.Status, _accessChecker.StreamUserName);
            // The format in which etcd's Go client prints errors.
            return $"rpc error: code = {e.StatusCode} desc = {e.Status.Detail}";
        }
    }
}
