using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Protection;

/// <summary>Stores the data protection keys in the cluster, so that every replica can read what another replica protects.</summary>
/// <remarks>
/// A replica that finds no usable key creates one, reads the keys again, and caches them for a day. If two replicas did that at once, the first would
/// miss the second one's key. The write is therefore conditional: only one replica stores its key, and the other finds that key when it reads again.
/// </remarks>
internal sealed class DataProtectionKeyRepository(IKeyValueStore store, string prefix, TimeProvider time) : IXmlRepository
{
    // Data protection uses a key this long before its activation date.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(5);

    // A key that is stored more than this long after the last read is assumed to be created explicitly by the application, and is always stored.
    private static readonly TimeSpan AutomaticKeyCreationWindow = TimeSpan.FromMinutes(1);

    private readonly KeyRingReader _reader = new(store, prefix, time);
    private RevisionAndTimestamp? _lastReadWithoutActiveKey;

    public KeyRingReader Reader => _reader;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        (XElement[] elements, long revision) = Parse(_reader.ReadOrGetRecent(recent => Array.Exists(Parse(recent).Elements, IsActiveKey)));
        _lastReadWithoutActiveKey = Array.Exists(elements, IsActiveKey) ? null : new RevisionAndTimestamp(revision, time.GetTimestamp());
        return elements;
    }

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        try
        {
            Write(element, friendlyName);
        }
        finally
        {
            _reader.ForgetRecent();
        }
    }

    private void Write(XElement element, string friendlyName)
    {
        string key = prefix + (string.IsNullOrEmpty(friendlyName) ? Guid.NewGuid().ToString() : friendlyName);
        string value = element.ToString(SaveOptions.DisableFormatting);
        if (Interlocked.Exchange(ref _lastReadWithoutActiveKey, null) is { } lastRead
            && time.GetElapsedTime(lastRead.Timestamp) < AutomaticKeyCreationWindow
            && IsActiveKey(element))
        {
            Transaction putIfUnchanged = Transaction.When(Compare.ModRevision(KeyRange.Prefix(prefix)).Less(lastRead.Revision + 1))
                .Then(Operation.Put(key, value));
            if (store.TransactAsync(putIfUnchanged).AsTaskInPlace().GetAwaiter().GetResult().Succeeded
                || Array.Exists(Parse(_reader.Read()).Elements, IsActiveKey))
                return;
        }
        store.PutAsync(key, value).AsTaskInPlace().GetAwaiter().GetResult();
    }

    private static (XElement[] Elements, long Revision) Parse(RangeResult keys) =>
        ([.. keys.Items.Select(static pair => XElement.Parse(pair.LenientValueText))], keys.Revision);

    private bool IsActiveKey(XElement element) => element.Name == "key"
        && (DateTimeOffset?)element.Element("activationDate") <= time.GetUtcNow() + ClockSkew
        && (DateTimeOffset?)element.Element("expirationDate") > time.GetUtcNow();

    private sealed record RevisionAndTimestamp(long Revision, long Timestamp);
}
