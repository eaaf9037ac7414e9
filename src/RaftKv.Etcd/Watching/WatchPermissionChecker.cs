using Grpc.Core;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Watching;

/// <summary>Checks that a watch may read its keys: when it is created, and again after users or roles have changed.</summary>
internal sealed class WatchPermissionChecker(AccessChecker access, CallAuditRecorder audit, ServerCallContext context, WatchCreateRequest request)
{
    private readonly AccessChecker _access = access.BindToStreamUser(context);
    private object? _lastCheckedAuthState;

    /// <summary>Returns why the watch is denied, or null if it is allowed. A denial is recorded in the audit trail.</summary>
    public string? GetDenialReason()
    {
        object version = _access.AuthStateMarker;
        if (ReferenceEquals(version, _lastCheckedAuthState))
            return null;
        try
        {
            _access.RequirePermission(context, Permission.Types.Type.Read, request.Key, request.RangeEnd);
            _lastCheckedAuthState = version;
            return null;
        }
        catch (RpcException e)
        {
            audit.RecordDenial(context, request, e.Status, _access.StreamUserName);
            // The format in which etcd's Go client prints errors.
            return $"rpc error: code = {e.StatusCode} desc = {e.Status.Detail}";
        }
    }
}
