using System.Security.Cryptography;
using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;

namespace RaftKv.Etcd.Users;

/// <summary>Users, roles, and whether they count. All stand in one record, so that each request is judged by one state of them.</summary>
internal sealed class AuthStore(KeyValueStore store)
{
    /// <summary>The user, and the role, that may do everything.</summary>
    public const string Root = "root";

    /// <summary>The name of the record.</summary>
    public const string RecordName = "etcd/auth";

    private const int SecretBytes = 32;

    private readonly CachedRecord<AuthData> _record = new(store.Records, RecordName, Read) { NeedsOpenStore = true };

    /// <summary>The state that this member knows.</summary>
    public AuthData Current => _record.Value;

    /// <summary>Changes the state, until nobody else has changed it in between.</summary>
    /// <param name="change">Changes a copy, or throws what speaks against it. It may run more than once.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public Task ChangeAsync(Action<AuthData> change, CancellationToken cancellationToken) => _record.ChangeAsync(
        bytes =>
        {
            AuthData changed = Read(bytes);
            AuthData before = changed.Clone();
            change(changed);
            // Whoever knew an empty secret could make tokens: a state that came from elsewhere gets one with the first change.
            if (changed.Equals(before) && (bytes.IsEmpty || !changed.Secret.IsEmpty))
                return null;
            if (changed.Secret.IsEmpty)
                changed.Secret = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(SecretBytes));
            return changed.ToByteArray();
        },
        cancellationToken);

    /// <summary>Gives a state that came from elsewhere a secret of its own, with which tokens are signed.</summary>
    public Task SealAsync(CancellationToken cancellationToken) =>
        Current is { Revision: > 1, Secret.IsEmpty: true } ? ChangeAsync(static _ => { }, cancellationToken) : Task.CompletedTask;

    public static User? FindUser(AuthData data, string name) => data.Users.FirstOrDefault(user => user.Name.ToStringUtf8() == name);

    public static Role? FindRole(AuthData data, string name) => data.Roles.FirstOrDefault(role => role.Name.ToStringUtf8() == name);

    /// <summary>What a record holds; nobody and nothing when there is none.</summary>
    public static AuthData Read(ReadOnlyMemory<byte> bytes) => bytes.IsEmpty ? new AuthData { Revision = 1 } : AuthData.Parser.ParseFrom(bytes.Span);
}
