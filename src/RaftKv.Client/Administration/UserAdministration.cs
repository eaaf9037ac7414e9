using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Messages;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Administration;

/// <summary>A role's permission for a range of keys.</summary>
public enum KeyAccess : byte
{
    /// <summary>Read and watch the keys.</summary>
    Read = 0,

    /// <summary>Put and delete the keys.</summary>
    Write = 1,

    /// <summary>Read, watch, put and delete the keys.</summary>
    ReadWrite = 2,
}

/// <summary>Manages users, roles and permissions.</summary>
/// <remarks>
/// Permissions are enforced only after <see cref="EnableAsync"/>, which requires a user <c>root</c> with the role <c>root</c>. A failed call throws
/// <see cref="RaftKvException"/> with the server's message.
/// </remarks>
public sealed class UserAdministration
{
    private readonly RetryingCallRunner _callRunner;

    internal UserAdministration(RetryingCallRunner callRunner) => _callRunner = callRunner;

    /// <summary>Adds a user. The password can have up to 72 bytes in UTF-8, and no NUL character.</summary>
    public Task AddAsync(string user, string password, CancellationToken cancellationToken = default) =>
        CallAsync(attempt =>
            attempt.Endpoint.AuthClient.UserAddAsync(new AuthUserAddRequest { Name = user, Password = password }, attempt.Options),
            cancellationToken);

    /// <summary>Removes a user.</summary>
    public Task RemoveAsync(string user, CancellationToken cancellationToken = default) =>
        CallAsync(
            attempt => attempt.Endpoint.AuthClient.UserDeleteAsync(new AuthUserDeleteRequest { Name = user }, attempt.Options), cancellationToken);

    /// <summary>Changes a user's password. The new one must have 1 to 72 bytes in UTF-8, and no NUL character.</summary>
    public Task ChangePasswordAsync(string user, string password, CancellationToken cancellationToken = default) => CallAsync(
        attempt =>
            attempt.Endpoint.AuthClient.UserChangePasswordAsync(
                new AuthUserChangePasswordRequest { Name = user, Password = password }, attempt.Options),
        cancellationToken);

    /// <summary>Lists the names of all users.</summary>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default) => [.. (await CallAsync(
        attempt => attempt.Endpoint.AuthClient.UserListAsync(new AuthUserListRequest(), attempt.Options),
        cancellationToken).ConfigureAwait(false)).Users];

    /// <summary>Lists a user's roles.</summary>
    public async Task<IReadOnlyList<string>> ListRolesAsync(string user, CancellationToken cancellationToken = default) => [.. (await CallAsync(
        attempt => attempt.Endpoint.AuthClient.UserGetAsync(new AuthUserGetRequest { Name = user }, attempt.Options),
        cancellationToken).ConfigureAwait(false)).Roles];

    /// <summary>Grants a role to a user.</summary>
    public Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        CallAsync(attempt =>
            attempt.Endpoint.AuthClient.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role }, attempt.Options),
            cancellationToken);

    /// <summary>Revokes a role from a user.</summary>
    public Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        CallAsync(
            attempt => attempt.Endpoint.AuthClient.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = user, Role = role }, attempt.Options),
            cancellationToken);

    /// <summary>Adds a role without permissions.</summary>
    public Task AddRoleAsync(string role, CancellationToken cancellationToken = default) =>
        CallAsync(attempt => attempt.Endpoint.AuthClient.RoleAddAsync(new AuthRoleAddRequest { Name = role }, attempt.Options), cancellationToken);

    /// <summary>Removes a role, and revokes it from all users.</summary>
    public Task RemoveRoleAsync(string role, CancellationToken cancellationToken = default) =>
        CallAsync(
            attempt => attempt.Endpoint.AuthClient.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = role }, attempt.Options), cancellationToken);

    /// <summary>Grants a role access to a range of keys. This replaces an existing permission for exactly the same range.</summary>
    public Task GrantKeysAsync(string role, KeyRange keys, KeyAccess access, CancellationToken cancellationToken = default)
    {
        EtcdKeyRange wireRange = EtcdKeyRange.Of(keys);
        // The two enums have the same values.
        Permission permission = new() { PermType = (Permission.Types.Type)access, Key = wireRange.Key, RangeEnd = wireRange.End };
        AuthRoleGrantPermissionRequest request = new() { Name = role, Perm = permission };
        return CallAsync(attempt => attempt.Endpoint.AuthClient.RoleGrantPermissionAsync(request, attempt.Options), cancellationToken);
    }

    /// <summary>Revokes a role's permission for a range. The range must be exactly the one that was granted.</summary>
    public Task RevokeKeysAsync(string role, KeyRange keys, CancellationToken cancellationToken = default)
    {
        EtcdKeyRange wireRange = EtcdKeyRange.Of(keys);
        AuthRoleRevokePermissionRequest request = new() { Role = role, Key = wireRange.Key, RangeEnd = wireRange.End };
        return CallAsync(attempt => attempt.Endpoint.AuthClient.RoleRevokePermissionAsync(request, attempt.Options), cancellationToken);
    }

    /// <summary>Enables authentication. Every request then needs a user with the required permissions.</summary>
    public Task EnableAsync(CancellationToken cancellationToken = default) =>
        CallAsync(attempt => attempt.Endpoint.AuthClient.AuthEnableAsync(new AuthEnableRequest(), attempt.Options), cancellationToken);

    /// <summary>Disables authentication. Any client then has full access.</summary>
    public Task DisableAsync(CancellationToken cancellationToken = default) =>
        CallAsync(attempt => attempt.Endpoint.AuthClient.AuthDisableAsync(new AuthDisableRequest(), attempt.Options), cancellationToken);

    private async Task<T> CallAsync<T>(Func<CallAttempt, AsyncUnaryCall<T>> call, CancellationToken cancellationToken) =>
        await _callRunner.RunAsync(CallRetryKind.Write, attempt => call(attempt).ResponseAsync, cancellationToken).ConfigureAwait(false);
}
