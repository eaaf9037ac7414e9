using RaftKv.Machine;

namespace RaftKv.Commands;

/// <summary>A blob to write or delete.</summary>
/// <param name="Name">The blob's name; see <see cref="BlobNames"/>.</param>
/// <param name="Value">The blob's content.</param>
/// <param name="IsDeletion">Whether to delete the blob.</param>
internal readonly record struct BlobChange(ReadOnlyMemory<byte> Name, ReadOnlyMemory<byte> Value, bool IsDeletion = false);
