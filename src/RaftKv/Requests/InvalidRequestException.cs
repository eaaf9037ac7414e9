namespace RaftKv;

/// <summary>The reason why a request is invalid.</summary>
public enum RequestError
{
    /// <summary>A key is empty, or the prefix of a delete is.</summary>
    KeyEmpty = 1,

    /// <summary>A key is longer than <see cref="StoreOptionsBase.KeyBytesMax"/>.</summary>
    KeyTooLong = 2,

    /// <summary>The request is larger than <see cref="StoreOptionsBase.RequestBytesMax"/>.</summary>
    RequestTooLarge = 3,

    /// <summary>A transaction has more operations than <see cref="StoreOptionsBase.TransactionOperationsMax"/> allows.</summary>
    TooManyOperations = 4,

    /// <summary>A transaction could write one key twice.</summary>
    DuplicateKey = 5,

    /// <summary>A limit, a page size or a batch size is out of range.</summary>
    LimitOutOfRange = 6,

    /// <summary>Options conflict, such as setting <see cref="PutOptions.KeepsValue"/> and also passing a value.</summary>
    Contradiction = 7,

    /// <summary>A time to live is out of range. For a lease, the range is 1 ms to <see cref="Leases.ILeases.TimeToLiveMax"/>.</summary>
    TimeToLiveOutOfRange = 8,

    /// <summary>The lease to revoke is shared by keys that were put with <see cref="PutOptions.TimeToLive"/>.</summary>
    SharedLease = 9,
}

/// <summary>The request is invalid, so retrying it cannot succeed. Nothing was changed.</summary>
public sealed class InvalidRequestException(RequestError error, string message) : ArgumentException(message)
{
    /// <summary>The reason, as a code that programs can check.</summary>
    public RequestError Error => error;
}
