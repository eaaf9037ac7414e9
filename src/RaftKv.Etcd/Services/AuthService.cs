using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Services;

/// <summary>The Auth service, which manages users, roles and permissions.</summary>
internal sealed class AuthService(
    AuthStore authStore, PasswordAuthenticator authenticator, ResponseHeaderFactory headers, IOptions<EtcdApiOptions> options)
    : Auth.AuthBase
{
    public override async Task<AuthEnableResponse> AuthEnable(AuthEnableRequest request, ServerCallContext context)
    {
        // The empty password never logs in, so nobody could administer the cluster afterward, unless root has a certificate.
        if (!options.Value.TakesUsersFromCertificates && AuthStore.FindUser(authStore.Current, AuthStore.RootName) is { } root
            && await NewPasswordValidator.IsHashOfEmptyAsync(root.Password).ConfigureAwait(false))
        {
            throw EtcdErrorStatus.RootPasswordEmpty.ToException();
        }
        await authStore.SwitchAuthenticationAsync(AuthDataEditor.EnableAuth, context.CancellationToken).ConfigureAwait(false);
        return new AuthEnableResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthDisableResponse> AuthDisable(AuthDisableRequest request, ServerCallContext context)
    {
        await authStore.SwitchAuthenticationAsync(AuthDataEditor.DisableAuth, context.CancellationToken).ConfigureAwait(false);
        return new AuthDisableResponse { Header = headers.ForCurrentRevision() };
    }

    public override Task<AuthStatusResponse> AuthStatus(AuthStatusRequest request, ServerCallContext context) =>
        Task.FromResult(new AuthStatusResponse
        {
            Header = headers.ForCurrentRevision(),
            Enabled = authStore.Current.Enabled,
            AuthRevision = authStore.Current.Revision,
        });

    public override async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
    {
        string token = await authenticator.IssueTokenAsync(request.Name, request.Password, context.CancellationToken).ConfigureAwait(false);
        return new AuthenticateResponse { Header = headers.ForCurrentRevision(), Token = token };
    }

    public override async Task<AuthUserAddResponse> UserAdd(AuthUserAddRequest request, ServerCallContext context)
    {
        if (request.Name.Length == 0)
            throw EtcdErrorStatus.UserNameEmpty.ToException();
        bool hasPassword = request.Options?.NoPassword != true;
        ByteString? passwordHash = hasPassword ? await HashPasswordAsync(request.Password, request.HashedPassword).ConfigureAwait(false) : null;
        await ChangeAuthDataAsync(data => AuthDataEditor.AddUser(data, request.Name, passwordHash), context).ConfigureAwait(false);
        return new AuthUserAddResponse { Header = headers.ForCurrentRevision() };
    }

    public override Task<AuthUserGetResponse> UserGet(AuthUserGetRequest request, ServerCallContext context)
    {
        User user = AuthStore.FindUser(authStore.Current, request.Name) ?? throw EtcdErrorStatus.UserNotFound.ToException();
        return Task.FromResult(new AuthUserGetResponse { Header = headers.ForCurrentRevision(), Roles = { user.Roles } });
    }

    public override Task<AuthUserListResponse> UserList(AuthUserListRequest request, ServerCallContext context) =>
        Task.FromResult(
            new AuthUserListResponse
            {
                Header = headers.ForCurrentRevision(),
                Users = { SortedNames(authStore.Current.Users.Select(user => user.Name)) },
            });

    public override async Task<AuthUserDeleteResponse> UserDelete(AuthUserDeleteRequest request, ServerCallContext context)
    {
        await ChangeAuthDataAsync(data => AuthDataEditor.DeleteUser(data, request.Name), context).ConfigureAwait(false);
        return new AuthUserDeleteResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthUserChangePasswordResponse> UserChangePassword(
        AuthUserChangePasswordRequest request, ServerCallContext context)
    {
        // As in etcd, only a new user can have the empty password.
        await NewPasswordValidator.RequireNotEmptyAsync(request.Password, request.HashedPassword).ConfigureAwait(false);
        ByteString passwordHash = await HashPasswordAsync(request.Password, request.HashedPassword).ConfigureAwait(false);
        await ChangeAuthDataAsync(data => AuthDataEditor.ChangePassword(data, request.Name, passwordHash), context).ConfigureAwait(false);
        return new AuthUserChangePasswordResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthUserGrantRoleResponse> UserGrantRole(AuthUserGrantRoleRequest request, ServerCallContext context)
    {
        await ChangeAuthDataAsync(data => AuthDataEditor.GrantRole(data, request.User, request.Role), context).ConfigureAwait(false);
        return new AuthUserGrantRoleResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthUserRevokeRoleResponse> UserRevokeRole(AuthUserRevokeRoleRequest request, ServerCallContext context)
    {
        await ChangeAuthDataAsync(data => AuthDataEditor.RevokeRole(data, request.Name, request.Role), context).ConfigureAwait(false);
        return new AuthUserRevokeRoleResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthRoleAddResponse> RoleAdd(AuthRoleAddRequest request, ServerCallContext context)
    {
        if (request.Name.Length == 0)
            throw EtcdErrorStatus.RoleNameEmpty.ToException();
        await ChangeAuthDataAsync(data => AuthDataEditor.AddRole(data, request.Name), context).ConfigureAwait(false);
        return new AuthRoleAddResponse { Header = headers.ForCurrentRevision() };
    }

    public override Task<AuthRoleGetResponse> RoleGet(AuthRoleGetRequest request, ServerCallContext context)
    {
        Role role = AuthStore.FindRole(authStore.Current, request.Role) ?? throw EtcdErrorStatus.RoleNotFound.ToException();
        return Task.FromResult(new AuthRoleGetResponse { Header = headers.ForCurrentRevision(), Perm = { role.KeyPermission } });
    }

    public override Task<AuthRoleListResponse> RoleList(AuthRoleListRequest request, ServerCallContext context) =>
        Task.FromResult(
            new AuthRoleListResponse
            {
                Header = headers.ForCurrentRevision(),
                Roles = { SortedNames(authStore.Current.Roles.Select(role => role.Name)) },
            });

    public override async Task<AuthRoleDeleteResponse> RoleDelete(AuthRoleDeleteRequest request, ServerCallContext context)
    {
        await ChangeAuthDataAsync(data => AuthDataEditor.DeleteRole(data, request.Role), context).ConfigureAwait(false);
        return new AuthRoleDeleteResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthRoleGrantPermissionResponse> RoleGrantPermission(
        AuthRoleGrantPermissionRequest request, ServerCallContext context)
    {
        Permission permission = request.Perm ?? throw EtcdErrorStatus.PermissionNotProvided.ToException();
        if (!KeyPermissionChecker.IsValidRange(permission.Key, permission.RangeEnd))
            throw EtcdErrorStatus.InvalidAuthManagement.ToException();
        await ChangeAuthDataAsync(data => AuthDataEditor.GrantPermission(data, request.Name, permission), context).ConfigureAwait(false);
        return new AuthRoleGrantPermissionResponse { Header = headers.ForCurrentRevision() };
    }

    public override async Task<AuthRoleRevokePermissionResponse> RoleRevokePermission(
        AuthRoleRevokePermissionRequest request, ServerCallContext context)
    {
        await ChangeAuthDataAsync(
            data => AuthDataEditor.RevokePermission(data, request.Role, request.Key, request.RangeEnd), context).ConfigureAwait(false);
        return new AuthRoleRevokePermissionResponse { Header = headers.ForCurrentRevision() };
    }

    private Task ChangeAuthDataAsync(Action<AuthData> change, ServerCallContext context) =>
        authStore.UpdateAtomicallyAsync(data => AuthDataEditor.ApplyAndBumpRevision(data, change), context.CancellationToken);

    private async Task<ByteString> HashPasswordAsync(string password, string hashedPassword)
    {
        NewPasswordValidator.RequireFullyHashed(password);
        if (hashedPassword.Length > 0)
            return AuthDataEditor.DecodeHash(hashedPassword);
        int bcryptCost = options.Value.PasswordCost;
        return ByteString.CopyFromUtf8(await Task.Run(() => BCrypt.Net.BCrypt.HashPassword(password, bcryptCost)).ConfigureAwait(false));
    }

    private static IEnumerable<string> SortedNames(IEnumerable<ByteString> names) =>
        names.Select(name => name.ToStringUtf8()).Order(StringComparer.Ordinal);
}
