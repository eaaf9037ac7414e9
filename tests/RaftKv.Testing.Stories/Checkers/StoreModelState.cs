namespace RaftKv.Testing.Checkers;

/// <summary>An immutable set of key-value pairs with value equality. It is designed for the few keys that calls use together.</summary>
internal sealed class StoreModelState : IEquatable<StoreModelState>
{
    private readonly KeyValuePair<string, string>[] _pairs;

    // Computed lazily, because most states are never looked up.
    private int? _hash;

    private StoreModelState(KeyValuePair<string, string>[] pairs) => _pairs = pairs;

    /// <summary>The empty state.</summary>
    public static StoreModelState Empty { get; } = new([]);

    /// <summary>The pairs, ascending by key.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> Pairs => _pairs;

    /// <summary>The value of a key, or null.</summary>
    public string? this[string key] => FindIndex(key) is >= 0 and var index ? _pairs[index].Value : null;

    /// <summary>Returns a copy with a new value for a key. A null value removes the key.</summary>
    public StoreModelState With(string key, string? value)
    {
        int index = FindIndex(key);
        if (index < 0)
            return value is null ? this : new StoreModelState([.. _pairs[..~index], KeyValuePair.Create(key, value), .. _pairs[~index..]]);
        if (value is null)
            return new StoreModelState([.. _pairs[..index], .. _pairs[(index + 1)..]]);
        KeyValuePair<string, string>[] updatedPairs = [.. _pairs];
        updatedPairs[index] = KeyValuePair.Create(key, value);
        return new StoreModelState(updatedPairs);
    }

    /// <inheritdoc/>
    public bool Equals(StoreModelState? other)
    {
        if (ReferenceEquals(this, other))
            return true;
        if (other is null || other._pairs.Length != _pairs.Length)
            return false;
        for (int i = 0; i < _pairs.Length; i++)
        {
            if (_pairs[i].Key != other._pairs[i].Key || _pairs[i].Value != other._pairs[i].Value)
                return false;
        }
        return true;
    }

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as StoreModelState);

    /// <inheritdoc/>
    public override int GetHashCode() => _hash ??= ComputeHash();

    private int ComputeHash()
    {
        HashCode hash = default;
        foreach ((string key, string value) in _pairs)
        {
            hash.Add(key);
            hash.Add(value);
        }
        return hash.ToHashCode();
    }

    private int FindIndex(string key)
    {
        (int low, int high) = (0, _pairs.Length - 1);
        while (low <= high)
        {
            int middle = (low + high) / 2;
            int comparison = string.CompareOrdinal(_pairs[middle].Key, key);
            if (comparison == 0)
                return middle;
            if (comparison < 0)
                low = middle + 1;
            else
                high = middle - 1;
        }
        return ~low;
    }
}
