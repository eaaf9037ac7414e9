using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Collections;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Images;
using RaftKv.Raft;

namespace RaftKv.Etcd.Takeover;

/// <summary>Replays the changes to users and roles in etcd's log.</summary>
internal static class UserReplay
{
    private const int PasswordCost = 10;
    private const int SaltLetters = 22;
    private const string Letters = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

    /// <summary>Whether a request changes users or roles.</summary>
    public static bool IsAuthChange(InternalRaftRequest request) => ChangeOf(request, LogPosition.Zero) is not null;

    /// <summary>Applies a change to users or roles. Returns false for any other request.</summary>
    public static bool TryRun(StoreLoad load, LogPosition position, InternalRaftRequest request)
    {
        if (ChangeOf(request, position) is not { } change)
            return false;
        AuthData data = AuthStore.Read(load.GetRecord(AuthStore.RecordName));
        change(data);
        // Use the order of etcd's database, because another member may load the same users and roles from there.
        Sort(data.Users, static user => user.Name);
        Sort(data.Roles, static role => role.Name);
        load.SetRecord(position, AuthStore.RecordName, data.ToByteArray());
        return true;
    }

    private static Action<AuthData>? ChangeOf(InternalRaftRequest request, LogPosition position) => request switch
    {
        { AuthEnable: not null } => AuthChanges.Enable,
        { AuthDisable: not null } => AuthChanges.Disable,
        { AuthUserAdd: { } user } => Alter(data => AuthChanges.AddUser(
            data, user.Name, user.Options?.NoPassword == true ? null : Hash(user.Password, user.HashedPassword, position))),
        { AuthUserDelete: { } user } => Alter(data => AuthChanges.DeleteUser(data, user.Name)),
        { AuthUserChangePassword: { } user } => Alter(data => AuthChanges.ChangePassword(
            data, user.Name, Hash(user.Password, user.HashedPassword, position))),
        { AuthUserGrantRole: { } grant } => Alter(data => AuthChanges.GrantRole(data, grant.User, grant.Role)),
        { AuthUserRevokeRole: { } revoke } => Alter(data => AuthChanges.RevokeRole(data, revoke.Name, revoke.Role)),
        { AuthRoleAdd: { } role } => Alter(data => AuthChanges.AddRole(data, role.Name)),
        { AuthRoleDelete: { } role } => Alter(data => AuthChanges.DeleteRole(data, role.Role)),
        { AuthRoleGrantPermission: { Perm: { } granted } role } => Alter(data => AuthChanges.GrantPermission(data, role.Name, granted)),
        { AuthRoleRevokePermission: { } revoke } => Alter(data => AuthChanges.RevokePermission(data, revoke.Role, revoke.Key, revoke.RangeEnd)),
        _ => null,
    };

    private static void Sort<T>(RepeatedField<T> items, Func<T, ByteString> name)
    {
        T[] sorted = [.. items.OrderBy(name, Permissions.Bytewise)];
        items.Clear();
        items.AddRange(sorted);
    }

    private static Action<AuthData> Alter(Action<AuthData> change) => data => AuthChanges.Alter(data, change);

    // etcd 3.4 logs passwords in plain text. All members must compute the same hash, so the salt is derived from the log position and the password.
    private static ByteString Hash(string password, string hashed, LogPosition position)
    {
        if (hashed.Length > 0)
            return AuthChanges.DecodeHash(hashed);
        byte[] seed = SHA256.HashData(Encoding.UTF8.GetBytes($"{position.Term} {position.Index} {password}"));
        string salt = string.Concat(seed.Take(SaltLetters).Select(letter => Letters[letter % Letters.Length]));
        return ByteString.CopyFromUtf8(BCrypt.Net.BCrypt.HashPassword(password, $"$2a${PasswordCost}${salt}"));
    }
}
