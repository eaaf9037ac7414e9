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
    private readonly CallRunner _calls;

    internal UserAdministration(CallRunner calls) => _calls = calls;

    /// <summary>Adds a user.</summary>
    public Task AddAsync(string user, string password, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.UserAddAsync(new AuthUserAddRequest { Name = user, Password = password }, ask.Options), cancellationToken);

    /// <summary>Removes a user.</summary>
    public Task RemoveAsync(string user, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.UserDeleteAsync(new AuthUserDeleteRequest { Name = user }, ask.Options), cancellationToken);

    /// <summary>Changes a user's password.</summary>
    public Task ChangePasswordAsync(string user, string password, CancellationToken cancellationToken = default) => AskAsync(
        ask => ask.At.Users.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = user, Password = password }, ask.Options),
        cancellationToken);

    /// <summary>Lists the names of all users.</summary>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default) => [.. (await AskAsync(
        ask => ask.At.Users.UserListAsync(new AuthUserListRequest(), ask.Options), cancellationToken).ConfigureAwait(false)).Users];

    /// <summary>Lists a user's roles.</summary>
    public async Task<IReadOnlyList<string>> ListRolesAsync(string user, CancellationToken cancellationToken = default) => [.. (await AskAsync(
        ask => ask.At.Users.UserGetAsync(new AuthUserGetRequest { Name = user }, ask.Options), cancellationToken).ConfigureAwait(false)).Roles];

    /// <summary>Grants a role to a user.</summary>
    public Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role }, ask.Options), cancellationToken);

    /// <summary>Revokes a role from a user.</summary>
    public Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = user, Role = role }, ask.Options), cancellationToken);

    /// <summary>Adds a role without permissions.</summary>
    public Task AddRoleAsync(string role, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.RoleAddAsync(new AuthRoleAddRequest { Name = role }, ask.Options), cancellationToken);

    /// <summary>Removes a role, and revokes it from all users.</summary>
    public Task RemoveRoleAsync(string role, CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = role }, ask.Options), cancellationToken);

    /// <summary>Grants a role access to a range of keys. This replaces an existing permission for exactly the same range.</summary>
    public Task GrantKeysAsync(string role, KeyRange keys, KeyAccess access, CancellationToken cancellationToken = default)
    {
        Interval interval = Interval.Of(keys);
        // The two enums have the same values.
        Permission allowed = new() { PermType = (Permission.Types.Type)access, Key = interval.Key, RangeEnd = interval.End };
        AuthRoleGrantPermissionRequest request = new() { Name = role, Perm = allowed };
        return AskAsync(ask => ask.At.Users.RoleGrantPermissionAsync(request, ask.Options), cancellationToken);
    }

    /// <summary>Revokes a role's permission for a range. The range must be exactly the one that was granted.</summary>
    public Task RevokeKeysAsync(string role, KeyRange keys, CancellationToken cancellationToken = default)
    {
        Interval interval = Interval.Of(keys);
        AuthRoleRevokePermissionRequest request = new() { Role = role, Key = interval.Key, RangeEnd = interval.End };
        return AskAsync(ask => ask.At.Users.RoleRevokePermissionAsync(request, ask.Options), cancellationToken);
    }

    /// <summary>Enables authentication. Every request then needs a user with the required permissions.</summary>
    public Task EnableAsync(CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.AuthEnableAsync(new AuthEnableRequest(), ask.Options), cancellationToken);

    /// <summary>Disables authentication. Any client then has full access.</summary>
    public Task DisableAsync(CancellationToken cancellationToken = default) =>
        AskAsync(ask => ask.At.Users.AuthDisableAsync(new AuthDisableRequest(), ask.Options), cancellationToken);

    private async Task<T> AskAsync<T>(Func<Attempt, AsyncUnaryCall<T>> call, CancellationToken cancellationToken) =>
        await _calls.RunAsync(CallKind.Write, attempt => call(attempt).ResponseAsync, cancellationToken).ConfigureAwait(false);
}
