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
internal static class AuthChangeReplayer
{
    private const int BcryptCost = 10;
    private const int SaltLength = 22;
    private const string SaltAlphabet = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

    /// <summary>Whether a request changes users or roles.</summary>
    public static bool IsAuthChange(InternalRaftRequest request) => ToAuthChangeOrNull(request, LogPosition.Zero) is not null;

    /// <summary>Applies a change to users or roles. Returns false for any other request.</summary>
    public static bool TryApply(StoreLoad storeLoad, LogPosition position, InternalRaftRequest request)
    {
        if (ToAuthChangeOrNull(request, position) is not { } change)
            return false;
        AuthData data = AuthStore.Parse(storeLoad.GetRecord(AuthStore.RecordName));
        change(data);
        // Use the order of etcd's database, because another member may load the same users and roles from there.
        SortByName(data.Users, static user => user.Name);
        SortByName(data.Roles, static role => role.Name);
        storeLoad.SetRecord(position, AuthStore.RecordName, data.ToByteArray());
        return true;
    }

    private static Action<AuthData>? ToAuthChangeOrNull(InternalRaftRequest request, LogPosition position) => request switch
    {
        { AuthEnable: not null } => AuthDataEditor.EnableAuth,
        { AuthDisable: not null } => AuthDataEditor.DisableAuth,
        { AuthUserAdd: { } user } => WithRevisionBump(data => AuthDataEditor.AddUser(
            data, user.Name, user.Options?.NoPassword == true ? null : HashPassword(user.Password, user.HashedPassword, position))),
        { AuthUserDelete: { } user } => WithRevisionBump(data => AuthDataEditor.DeleteUser(data, user.Name)),
        { AuthUserChangePassword: { } user } => WithRevisionBump(data => AuthDataEditor.ChangePassword(
            data, user.Name, HashPassword(user.Password, user.HashedPassword, position))),
        { AuthUserGrantRole: { } grant } => WithRevisionBump(data => AuthDataEditor.GrantRole(data, grant.User, grant.Role)),
        { AuthUserRevokeRole: { } revoke } => WithRevisionBump(data => AuthDataEditor.RevokeRole(data, revoke.Name, revoke.Role)),
        { AuthRoleAdd: { } role } => WithRevisionBump(data => AuthDataEditor.AddRole(data, role.Name)),
        { AuthRoleDelete: { } role } => WithRevisionBump(data => AuthDataEditor.DeleteRole(data, role.Role)),
        { AuthRoleGrantPermission: { Perm: { } permission } role } => WithRevisionBump(
            data => AuthDataEditor.GrantPermission(data, role.Name, permission)),
        { AuthRoleRevokePermission: { } revoke } => WithRevisionBump(
            data => AuthDataEditor.RevokePermission(data, revoke.Role, revoke.Key, revoke.RangeEnd)),
        _ => null,
    };

    private static void SortByName<T>(RepeatedField<T> items, Func<T, ByteString> getName)
    {
        T[] sorted = [.. items.OrderBy(getName, KeyPermissionChecker.BytewiseComparer)];
        items.Clear();
        items.AddRange(sorted);
    }

    private static Action<AuthData> WithRevisionBump(Action<AuthData> change) => data => AuthDataEditor.ApplyAndBumpRevision(data, change);

    // etcd 3.4 logs passwords in plain text. All members must compute the same hash, so the salt is derived from the log position and the password.
    private static ByteString HashPassword(string password, string hashedPassword, LogPosition position)
    {
        if (hashedPassword.Length > 0)
            return AuthDataEditor.DecodeHash(hashedPassword);
        byte[] seed = SHA256.HashData(Encoding.UTF8.GetBytes($"{position.Term} {position.Index} {password}"));
        string salt = string.Concat(seed.Take(SaltLength).Select(seedByte => SaltAlphabet[seedByte % SaltAlphabet.Length]));
        return ByteString.CopyFromUtf8(BCrypt.Net.BCrypt.HashPassword(password, $"$2a${BcryptCost}${salt}"));
    }
}
