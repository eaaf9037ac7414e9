namespace RaftKv.Coordination;

/// <summary>An item that differs between two snapshots of a view.</summary>
/// <param name="Name">The item's name.</param>
/// <param name="Previous">The item in the earlier snapshot, or null if it was added.</param>
/// <param name="Current">The item in the later snapshot, or null if it was deleted or has become unreadable.</param>
public readonly record struct ViewChange<T>(string Name, ViewItem<T>? Previous, ViewItem<T>? Current);
