using RaftKv.EtcdFiles.Sorting;
using RaftKv.Storage;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Encodes key versions in the format of etcd's database.</summary>
internal sealed class KeyWriter
{
    // Room for the field tags and the varints.
    private const int ProtobufOverheadBytesMax = 64;

    private readonly IBoltEntrySink _sink;
    private readonly byte[] _revisionKey = new byte[EtcdDatabase.RevisionKeyBytesMax];
    private byte[] _recordBuffer = new byte[4096];
    private int _recordLength;

    /// <summary>Creates a writer for versions that arrive in revision order.</summary>
    /// <param name="writer">The database writer, with the <c>key</c> bucket open.</param>
    public KeyWriter(BoltWriter writer) => _sink = writer;

    /// <summary>Creates a writer for versions that arrive in any order.</summary>
    /// <param name="sorter">The sorter that receives the versions.</param>
    public KeyWriter(VersionSorter sorter) => _sink = sorter;

    /// <summary>Adds a version.</summary>
    /// <param name="place">The revision, and the position within that revision.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="createRevision">The revision in which the key was created.</param>
    /// <param name="version">The number of puts since the key was created.</param>
    /// <param name="lease">The lease that the key is attached to, or 0.</param>
    public void Put(
        (long Revision, int Order) place, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long createRevision, long version, long lease)
    {
        BeginRecord(key.Length + value.Length);
        WriteBytesField(1, key);
        WriteNumberField(2, createRevision);
        WriteNumberField(3, place.Revision);
        WriteNumberField(4, version);
        WriteBytesField(5, value);
        WriteNumberField(6, lease);
        EndRecord(place, isDeletion: false);
    }

    /// <summary>Adds a deletion.</summary>
    /// <param name="place">The revision, and the position within that revision.</param>
    /// <param name="key">The key.</param>
    public void Delete((long Revision, int Order) place, ReadOnlySpan<byte> key)
    {
        BeginRecord(key.Length);
        WriteBytesField(1, key);
        EndRecord(place, isDeletion: true);
    }

    private void BeginRecord(int keyAndValueBytes)
    {
        _recordLength = 0;
        if (_recordBuffer.Length < keyAndValueBytes + ProtobufOverheadBytesMax)
            _recordBuffer = new byte[Math.Max(2 * _recordBuffer.Length, keyAndValueBytes + ProtobufOverheadBytesMax)];
    }

    private void EndRecord((long Revision, int Order) position, bool isDeletion) =>
        _sink.Add(
            _revisionKey.AsSpan(0, EtcdDatabase.WritePlace(_revisionKey, position.Revision, position.Order, isDeletion)),
            _recordBuffer.AsSpan(0, _recordLength));

    // As in proto3, empty and zero fields are omitted.
    private void WriteBytesField(int fieldNumber, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return;
        _recordBuffer[_recordLength++] = (byte)((fieldNumber << 3) | 2);
        WriteVarint((ulong)bytes.Length);
        bytes.CopyTo(_recordBuffer.AsSpan(_recordLength));
        _recordLength += bytes.Length;
    }

    private void WriteNumberField(int fieldNumber, long number)
    {
        if (number == 0)
            return;
        _recordBuffer[_recordLength++] = (byte)(fieldNumber << 3);
        WriteVarint((ulong)number);
    }

    private void WriteVarint(ulong number) => _recordLength += Varints.Write(_recordBuffer.AsSpan(_recordLength), number);
}
