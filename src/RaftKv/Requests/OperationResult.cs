namespace RaftKv;

/// <summary>The result of a put, a delete, a range read or a transaction.</summary>
public closed class OperationResult
{
    private protected OperationResult()
    {
    }

    /// <summary>The store's revision after the operation. An operation that changes nothing does not increase it.</summary>
    public required long Revision { get; init; }
}

/// <summary>The result of a put.</summary>
public sealed class PutResult : OperationResult
{
    /// <summary>The replaced key-value pair, if <see cref="PutOptions.ReturnPrevious"/> was set and the key existed.</summary>
    public KeyValue? Previous { get; init; }
}

/// <summary>The result of a delete.</summary>
public sealed class DeleteResult : OperationResult
{
    /// <summary>Number of keys deleted; 0 leaves the store's revision unchanged.</summary>
    public required long Deleted { get; init; }

    /// <summary>The deleted key-value pairs in key order, if <see cref="DeleteOptions.ReturnPrevious"/> was set. Otherwise empty.</summary>
    public IReadOnlyList<KeyValue> Previous { get; init; } = [];
}

/// <summary>The result of a range read.</summary>
public sealed class RangeResult : OperationResult
{
    /// <summary>The key-value pairs in the requested order, which is key order by default.</summary>
    public required IReadOnlyList<KeyValue> Items { get; init; }

    /// <summary>The number of keys in the range, regardless of the limit.</summary>
    public required long Count { get; init; }

    /// <summary>Whether the range has more keys than the limit allowed to return.</summary>
    public bool More { get; init; }
}

/// <summary>The result of a range read of JSON values.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
public sealed class RangeResult<T>
{
    /// <inheritdoc cref="RangeResult.Items"/>
    public required IReadOnlyList<KeyValue<T>> Items { get; init; }

    /// <inheritdoc cref="RangeResult.Count"/>
    public required long Count { get; init; }

    /// <inheritdoc cref="RangeResult.More"/>
    public bool More { get; init; }

    /// <summary>The store's revision at the time of the read.</summary>
    public required long Revision { get; init; }
}
