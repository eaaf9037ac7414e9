using System.Text;
using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The replicated state of the last erasure.</summary>
/// <param name="RequestedRevision">The revision of the last <see cref="ErasureStep.Request"/>.</param>
/// <param name="Revision">Every member erases what was deleted or overwritten before this revision. 0 if there was no erasure.</param>
/// <param name="UnerasedObjectNames">The replicated objects that kept old commands, one name per line.</param>
internal sealed record ErasureRecord(long RequestedRevision, long Revision, string UnerasedObjectNames)
{
    public static ErasureRecord None { get; } = new(0, 0, "");

    /// <summary>The revision of a request that has not become an erasure yet, or 0.</summary>
    public long PendingRequestRevision => RequestedRevision > Revision ? RequestedRevision : 0;

    public static ErasureRecord Read(MvccReadTransaction view) => Decode(view.GetBlob(BlobNames.Erasure.Span));

    public static ErasureRecord Read(MvccWriteTransaction batch) => Decode(batch.GetBlob(BlobNames.Erasure.Span));

    public void Write(MvccWriteTransaction batch) => batch.PutBlob(BlobNames.Erasure.Span, FieldWriter.MeasureAndWrite(writer =>
    {
        writer.WriteVarint(RequestedRevision);
        writer.WriteVarint(Revision);
        writer.WriteBytes(Encoding.UTF8.GetBytes(UnerasedObjectNames));
    }).Span);

    private static ErasureRecord Decode(byte[]? blob)
    {
        if (blob is null)
            return None;
        FieldReader reader = new(blob);
        ErasureRecord record = new(
            reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue), Encoding.UTF8.GetString(reader.ReadBytes().Span));
        Invariant.Check(reader.IsFullyRead);
        return record;
    }
}
