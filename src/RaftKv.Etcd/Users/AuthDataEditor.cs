using Google.Protobuf;
using Google.Protobuf.Collections;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>The changes to users and roles. A method throws if its change is invalid, and the caller then discards the data.</summary>
internal static class AuthDataEditor
{
    /// <summary>Enables authentication.</summary>
    public static void EnableAuth(AuthData data)
    {
        if (AuthStore.FindUser(data, AuthStore.RootName) is not { } root)
            throw EtcdErrorStatus.RootUserMissing.ToException();
        if (!root.Roles.Contains(AuthStore.RootName))
            throw EtcdErrorStatus.RootWithoutRole.ToException();
        data.Enabled = true;
    }

    /// <summary>Disables authentication.</summary>
    public static void DisableAuth(AuthData data)
    {
        if (data.Enabled)
            data.Revision++;
        data.Enabled = false;
    }

    /// <summary>Applies one of the changes below, and increments the auth revision if the data changed.</summary>
    public static void ApplyAndBumpRevision(AuthData data, Action<AuthData> change)
    {
        AuthData previousData = data.Clone();
        change(data);
        if (!data.Equals(previousData))
            data.Revision = previousData.Revision + 1;
    }

    /// <param name="data">The users and roles to change.</param>
    /// <param name="name">The user.</param>
    /// <param name="passwordHash">The password's hash; null for a user that has none.</param>
    public static void AddUser(AuthData data, string name, ByteString? passwordHash)
    {
        if (AuthStore.FindUser(data, name) is not null)
            throw EtcdErrorStatus.UserExists.ToException();
        data.Users.Add(new User
        {
            Name = ByteString.CopyFromUtf8(name),
            Password = passwordHash ?? ByteString.Empty,
            Options = new UserAddOptions { NoPassword = passwordHash is null },
        });
    }

    /// <summary>Decodes the <c>hashedPassword</c> of a request.</summary>
    public static ByteString DecodeHash(string hashedPassword)
    {
        byte[] hash = new byte[hashedPassword.Length];
        return Convert.TryFromBase64String(hashedPassword, hash, out int length)
            ? ByteString.CopyFrom(hash, 0, length)
            : throw EtcdErrorStatus.PasswordHashNotBase64.ToException();
    }

    public static void DeleteUser(AuthData data, string name)
    {
        RequireNotRoot(data, name);
        data.Users.Remove(GetUser(data, name));
    }

    public static void ChangePassword(AuthData data, string name, ByteString passwordHash) => GetUser(data, name).Password = passwordHash;

    public static void GrantRole(AuthData data, string userName, string role)
    {
        User user = GetUser(data, userName);
        if (role != AuthStore.RootName && AuthStore.FindRole(data, role) is null)
            throw EtcdErrorStatus.RoleNotFound.ToException();
        if (!user.Roles.Contains(role))
            ReplaceSorted(user.Roles, [.. user.Roles, role]);
    }

    public static void RevokeRole(AuthData data, string userName, string role)
    {
        if (role == AuthStore.RootName)
            RequireNotRoot(data, userName);
        if (!GetUser(data, userName).Roles.Remove(role))
            throw EtcdErrorStatus.RoleNotGranted.ToException();
    }

    public static void AddRole(AuthData data, string name)
    {
        if (AuthStore.FindRole(data, name) is not null)
            throw EtcdErrorStatus.RoleExists.ToException();
        data.Roles.Add(new Role { Name = ByteString.CopyFromUtf8(name) });
    }

    public static void DeleteRole(AuthData data, string name)
    {
        RequireNotRoot(data, name);
        data.Roles.Remove(AuthStore.FindRole(data, name) ?? throw EtcdErrorStatus.RoleNotFound.ToException());
        foreach (User user in data.Users)
            user.Roles.Remove(name);
    }

    public static void GrantPermission(AuthData data, string roleName, Permission newPermission)
    {
        Role role = AuthStore.FindRole(data, roleName) ?? throw EtcdErrorStatus.RoleNotFound.ToException();
        Permission[] otherPermissions =
            [.. role.KeyPermission.Where(other => other.Key != newPermission.Key || other.RangeEnd != newPermission.RangeEnd)];
        role.KeyPermission.Clear();
        role.KeyPermission.AddRange(
            otherPermissions.Append(newPermission).OrderBy(permission => permission.Key, KeyPermissionChecker.BytewiseComparer));
        // etcd counts this as a change even if the role had the permission.
        data.Revision++;
    }

    public static void RevokePermission(AuthData data, string roleName, ByteString key, ByteString rangeEnd)
    {
        Role role = AuthStore.FindRole(data, roleName) ?? throw EtcdErrorStatus.RoleNotFound.ToException();
        Permission revokedPermission = role.KeyPermission.FirstOrDefault(permission => permission.Key == key && permission.RangeEnd == rangeEnd)
            ?? throw EtcdErrorStatus.PermissionNotGranted.ToException();
        role.KeyPermission.Remove(revokedPermission);
    }

    private static User GetUser(AuthData data, string name) => AuthStore.FindUser(data, name) ?? throw EtcdErrorStatus.UserNotFound.ToException();

    // Protects root while authentication is enabled. Without root, nobody could disable authentication again.
    private static void RequireNotRoot(AuthData data, string name)
    {
        if (data.Enabled && name == AuthStore.RootName)
            throw EtcdErrorStatus.InvalidAuthManagement.ToException();
    }

    private static void ReplaceSorted(RepeatedField<string> roles, string[] newRoles)
    {
        roles.Clear();
        roles.AddRange(newRoles.Order(StringComparer.Ordinal));
    }
}
