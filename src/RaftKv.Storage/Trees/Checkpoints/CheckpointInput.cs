using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The input of a checkpoint, captured between two transactions.</summary>
/// <param name="State">The trees.</param>
/// <param name="FreePages">The pages that are free in this state.</param>
/// <param name="FreeListPages">The pages that the free list is written to.</param>
/// <param name="PageCount">How many pages the file has.</param>
/// <param name="WrittenRanges">Ranges of pages that were already written, but may be only in the system's cache.</param>
/// <param name="LastBackgroundBatch">The number of the last background batch that had started.</param>
internal sealed record CheckpointInput(
    CommittedTreeState State, PageBitmap FreePages, List<uint> FreeListPages, uint PageCount, IReadOnlyList<(uint First, uint Last)> WrittenRanges,
    long LastBackgroundBatch);
