using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The keys of one queue (docs/format.md). Each folder has at most one key for each item.</summary>
/// <remarks>
/// An item is ready unless it has a claim. A claim has a consumer's lease while the item is being processed, a time to live while the item is
/// delayed, and no expiry while the item is a dead letter. Consumers of earlier releases know only items and claims, and so respect all three states.
/// </remarks>
internal sealed class QueueKeys
{
    private static readonly TimeSpan DelayMax = TimeSpan.FromDays(36_525);

    /// <exception cref="ArgumentException">The name is empty.</exception>
    public QueueKeys(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        Name = name;
        (Items, Claims) = (new Folder($"{name}/items/"), new Folder($"{name}/taken/"));
        (Attempts, DeadLetters) = (new Folder($"{name}/attempts/"), new Folder($"{name}/dead/"));
    }

    public string Name { get; }

    public Folder Items { get; }

    public Folder Claims { get; }

    /// <summary>The <see cref="AttemptRecord"/> of each item that was delivered and is not a dead letter.</summary>
    public Folder Attempts { get; }

    /// <summary>The final <see cref="AttemptRecord"/> of each dead letter.</summary>
    public Folder DeadLetters { get; }

    /// <summary>The keys whose changes can make an item ready.</summary>
    public KeyRange ItemsAndClaims => KeyRange.Between(Items.All.Start, Claims.All.End!.Value);

    /// <summary>The name of the wait queue of the consumers.</summary>
    public string Takers => $"{Name}/takers";

    /// <summary>Like <see cref="ItemsAndClaims"/>, but with the consumers' keys.</summary>
    public KeyRange ItemsToTakers => KeyRange.Between(Items.All.Start, KeyRange.Prefix($"{Takers}/").End!.Value);

    public static void CheckDelay(TimeSpan delay)
    {
        if (delay < TimeSpan.Zero || delay > DelayMax)
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange, $"The delay is {delay}, but must be between zero and 100 years.");
    }

    /// <summary>Hides an item from all consumers until the delay has passed. This replaces a consumer's claim.</summary>
    public Operation Delay(string id, TimeSpan delay) => Operation.Put(Claims.Key(id), default, new PutOptions { TimeToLive = delay });

    /// <summary>Makes an item a dead letter. Its value stays where it is, so this works for an item of any size.</summary>
    public Operation[] DeadLetter(string id, AttemptRecord record) =>
        [Operation.Put(Claims.Key(id), default), Operation.Put(DeadLetters.Key(id), record.Write()), Attempts.Delete(id)];

    /// <summary>Deletes every key of an item.</summary>
    public Operation[] Remove(string id) => [Items.Delete(id), Claims.Delete(id), Attempts.Delete(id), DeadLetters.Delete(id)];

    /// <summary>A key prefix that is followed by item IDs.</summary>
    /// <remarks>Key suffixes are decoded as Latin-1, which preserves the bytes and the order even of the application's own keys.</remarks>
    internal sealed class Folder(string prefix)
    {
        // Revisions stay below 10^16, so every ID begins with three zeros. Reading only that range skips nearly all of the application's own keys.
        public const string First = "000";
        public const string End = "001";

        private readonly byte[] _prefix = KeyRange.Bytes(prefix);

        public KeyRange All => Between(First, End);

        public byte[] Key(string id) => [.. _prefix, .. Encoding.Latin1.GetBytes(id)];

        public string Text(string id) => prefix + id;

        public KeyRange Single(string id) => KeyRange.Single(Key(id));

        public KeyRange Between(string from, string to) => KeyRange.Between(Key(from), Key(to));

        public Operation Delete(string id) => Operation.Delete(Single(id));

        public string IdOf(KeyValue pair) => Encoding.Latin1.GetString(pair.Key.Span[_prefix.Length..]);
    }
}
