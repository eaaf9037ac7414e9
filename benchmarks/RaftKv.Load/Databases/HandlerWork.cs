namespace RaftKv.Load.Databases;

/// <summary>What a queue handler does besides recording its delivery.</summary>
internal enum HandlerWork
{
    None,

    /// <summary>It waits for 0 to 10 ms.</summary>
    Delay,

    /// <summary>It commits a put with its completion.</summary>
    Write,
}
