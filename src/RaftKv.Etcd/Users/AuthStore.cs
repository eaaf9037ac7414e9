using System.Security.Cryptography;
using Google.Protobuf;
using RaftKv.Backups;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Records;

namespace RaftKv.Etcd.Users;

/// <summary>
/// Stores the users, the roles and whether authentication is enabled. They share one record, so each request is checked against a consistent state.
/// </summary>
internal sealed class AuthStore(KeyValueStore store)
{
    /// <summary>The user, and the role, that may do everything.</summary>
    public const string RootName = "root";

    /// <summary>The name of the record.</summary>
    public const string RecordName = "etcd/auth";

    private const int TokenSigningSecretBytes = 32;

    private readonly ParsedStoreRecordCache<AuthData> _recordCache = new(store.Records, RecordName, Parse) { ThrowsUntilStoreIsOpen = true };

    private readonly ParsedStoreRecordCache<object> _salvageRecordCache =
        new(store.Records, SalvagedCopyFinisher.SalvagedRecordName, static _ => new object()) { ThrowsUntilStoreIsOpen = true };

    /// <summary>This member's local state.</summary>
    public AuthData Current => _recordCache.Value;

    /// <summary>Whether authentication may be off only because a salvage has lost the users.</summary>
    public bool MayHaveLostUsers => _salvageRecordCache.ValueOrNull is not null;

    /// <summary>Enables or disables authentication. That decision also ends the doubt of <see cref="MayHaveLostUsers"/>.</summary>
    public async Task SwitchAuthenticationAsync(Action<AuthData> change, CancellationToken cancellationToken)
    {
        await UpdateAtomicallyAsync(change, cancellationToken).ConfigureAwait(false);
        if (MayHaveLostUsers)
        {
            RecordChange deletion = new() { Name = SalvagedCopyFinisher.SalvagedRecordName, IsDeletion = true };
            await store.Records.ChangeAsync([deletion], cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Updates the state with compare-and-swap, and retries on a conflict.</summary>
    /// <param name="change">Modifies a copy of the state, or throws to reject the change. It may run more than once.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public Task UpdateAtomicallyAsync(Action<AuthData> change, CancellationToken cancellationToken) => _recordCache.UpdateAtomicallyAsync(
        bytes =>
        {
            AuthData changedData = Parse(bytes);
            AuthData previousData = changedData.Clone();
            change(changedData);
            // An empty secret would let anyone forge tokens. So an imported state gets a secret even if nothing else changed.
            if (changedData.Equals(previousData) && (bytes.IsEmpty || !changedData.Secret.IsEmpty))
                return null;
            // A new secret invalidates all tokens. It is also replaced on enabling, because a member of 0.10 disables without doing so.
            if (changedData.Secret.IsEmpty || changedData.Enabled != previousData.Enabled)
                changedData.Secret = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(TokenSigningSecretBytes));
            return changedData.ToByteArray();
        },
        cancellationToken);

    /// <summary>Generates the token signing secret for a state that was imported without one.</summary>
    public Task EnsureTokenSigningSecretAsync(CancellationToken cancellationToken) =>
        Current is { Revision: > 1, Secret.IsEmpty: true } ? UpdateAtomicallyAsync(static _ => { }, cancellationToken) : Task.CompletedTask;

    public static User? FindUser(AuthData data, string name) => data.Users.FirstOrDefault(user => user.Name.ToStringUtf8() == name);

    public static Role? FindRole(AuthData data, string name) => data.Roles.FirstOrDefault(role => role.Name.ToStringUtf8() == name);

    /// <summary>Parses the record. A missing record yields a state without users or roles.</summary>
    public static AuthData Parse(ReadOnlyMemory<byte> bytes) => bytes.IsEmpty ? new AuthData { Revision = 1 } : AuthData.Parser.ParseFrom(bytes.Span);
}
