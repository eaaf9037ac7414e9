using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Transactions;

/// <summary>An incomplete condition on a value. Call one of its methods to complete it. Values compare lexicographically by bytes.</summary>
[SuppressMessage("Performance", "CA1815", Justification = "A step of a fluent call, never compared.")]
public readonly struct CompareValue
{
    private readonly KeyRange _range;

    internal CompareValue(KeyRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        _range = range;
    }

    /// <summary>The key exists and its value equals the given one.</summary>
    public Compare Equal(ReadOnlyMemory<byte> value) => Build(CompareRelation.Equal, value);

    /// <summary>The key exists and its value equals the given one in UTF-8.</summary>
    public Compare Equal(string value) => Equal(KeyRange.ToUtf8(value));

    /// <summary>The key exists and its value differs from the given one.</summary>
    public Compare NotEqual(ReadOnlyMemory<byte> value) => Build(CompareRelation.NotEqual, value);

    /// <summary>The key exists and its value differs from the given one in UTF-8.</summary>
    public Compare NotEqual(string value) => NotEqual(KeyRange.ToUtf8(value));

    /// <summary>The key exists and its value is greater than the given one.</summary>
    public Compare Greater(ReadOnlyMemory<byte> value) => Build(CompareRelation.Greater, value);

    /// <summary>The key exists and its value is less than the given one.</summary>
    public Compare Less(ReadOnlyMemory<byte> value) => Build(CompareRelation.Less, value);

    private Compare Build(CompareRelation relation, ReadOnlyMemory<byte> value) =>
        new(_range, CompareTarget.Value, relation, 0, value.ToArray());
}
