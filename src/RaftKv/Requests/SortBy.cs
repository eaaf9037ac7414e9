namespace RaftKv;

/// <summary>The field that a range is sorted by. Ties are in key order.</summary>
public enum SortBy : byte
{
    /// <summary>The key's bytes.</summary>
    Key = 0,

    /// <summary>The number of puts since creation.</summary>
    Version = 1,

    /// <summary>The revision at which the key was created.</summary>
    CreateRevision = 2,

    /// <summary>The revision of the last put.</summary>
    ModRevision = 3,

    /// <summary>The value's bytes.</summary>
    Value = 4,
}
